package attack

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/vec"
)

// published returns the estimates that b and c receive when the adversary's peer publishes x.
func published(a Adversary, x ...float32) map[consensus.Peer][]consensus.Estimate {
	received := map[consensus.Peer][]consensus.Estimate{}
	effects := []consensus.Effect{consensus.Published{Seq: 1, To: 2}}
	for _, to := range []consensus.Peer{"b", "c"} {
		effects = append(effects, consensus.Send{To: to, Message: consensus.Estimate{Seq: 1, Params: x}})
	}
	before := slices.Clone(x)
	altered := a.Alter(consensus.Trained{Params: x}, effects)
	if !slices.Equal(before, x) || altered[0] != effects[0] {
		panic("an adversary wrote to what it was given")
	}
	for _, effect := range altered {
		if send, ok := effect.(consensus.Send); ok {
			if e, ok := send.Message.(consensus.Estimate); ok {
				received[send.To] = append(received[send.To], e)
			}
		}
	}
	return received
}

func mustNew(t *testing.T, kind Kind) Adversary {
	t.Helper()
	a, err := New(kind, "a", 7)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestPublishedEstimates(t *testing.T) {
	for kind, want := range map[Kind]string{
		SignFlip: "[-1 2] [-1 2]", Explode: "[1e+06 -2e+06] [1e+06 -2e+06]", Stale: "[1 -2] [1 -2]",
		LabelFlip: "[1 -2] [1 -2]", SlowLoris: "[1 -2] [1 -2]", ALIE: "[1 -2] [1 -2]",
	} {
		received := published(mustNew(t, kind), 1, -2)
		if got := fmt.Sprint(received["b"][0].Params, received["c"][0].Params); got != want {
			t.Errorf("%s says %s, want %s", kind, got, want)
		}
	}
	if received := published(mustNew(t, Silence), 1, -2); len(received) != 0 {
		t.Errorf("silence says %v", received)
	}
	if received := published(mustNew(t, Flood), 1, -2); len(received["b"]) != copies+1 {
		t.Errorf("a flood says everything %d times", len(received["b"]))
	}
}

func TestStaleRepeatsItsFirstEstimate(t *testing.T) {
	a := mustNew(t, Stale)
	published(a, 1, -2)
	if got := published(a, 5, 5)["b"][0].Params; !slices.Equal(got, []float32{1, -2}) {
		t.Errorf("it says %v", got)
	}
}

// Noise sends all neighbours the same estimate; equivocate sends each a different one.
func TestNoiseAndEquivocation(t *testing.T) {
	x := make([]float32, 4000)
	for i := range x {
		x[i] = 0.5
	}
	received := published(mustNew(t, Noise), x...)
	if &received["b"][0].Params[0] != &received["c"][0].Params[0] {
		t.Error("noise tells two neighbours two things")
	}
	deviation := vec.Distance(received["b"][0].Params, x) / math.Sqrt(float64(len(x)))
	if math.Abs(deviation-1.5) > 0.1 {
		t.Errorf("the noise has deviation %.2f, want three times that of the parameters", deviation)
	}
	received = published(mustNew(t, Equivocate), 1, -2)
	if slices.Equal(received["b"][0].Params, received["c"][0].Params) {
		t.Errorf("an equivocator sends all neighbours %v", received["b"][0].Params)
	}
}

// With 0, 2 and 4 in one parameter and 1 everywhere in the other, the average is 2 and 1, the deviation 1.63 and 0.
func TestALIEShiftsTheMean(t *testing.T) {
	a := mustNew(t, ALIE)
	for peer, v := range map[consensus.Peer]float32{"b": 2, "c": 4, "d": 9} {
		a.Alter(consensus.Received{From: peer, Message: consensus.Estimate{Params: []float32{v, 1}}}, nil)
	}
	a.Alter(consensus.Left{Peer: "d"}, nil)
	got := published(a, 0, 1)["b"][0].Params
	if want := 2 - alieShift*math.Sqrt(8./3); math.Abs(float64(got[0])-want) > 1e-6 || got[1] != 1 {
		t.Errorf("it says %v, want %v and 1", got, want)
	}
}

// An attacker replaces codec frames by dense estimates, and also corrupts the extra vector.
func TestAttacksCoverFramesAndTrackers(t *testing.T) {
	a := mustNew(t, SignFlip)
	send := func(e consensus.Estimate) consensus.Estimate {
		sent := []consensus.Effect{consensus.Send{To: "b", Message: e}}
		sent = a.Alter(consensus.Trained{Params: []float32{3, 4}}, sent)
		return sent[0].(consensus.Send).Message.(consensus.Estimate)
	}
	e := send(consensus.Estimate{Seq: 3, Base: 2, Frame: []byte{1}})
	if e.Frame != nil || e.Base != 0 || e.Params[0] != -3 {
		t.Errorf("it sends %+v", e)
	}
	if e := send(consensus.Estimate{Params: []float32{1, 1}, Extra: []float32{2, 2}}); e.Extra[0] != -2 {
		t.Errorf("it sends %+v", e)
	}
}

func TestLabelFlip(t *testing.T) {
	digits, err := data.Digits(0.2)
	if err != nil {
		t.Fatal(err)
	}
	own := digits.Train
	learns := mustNew(t, LabelFlip).(DataPoisoner).Learns(own)
	for i := range 20 {
		if learns.Label(i) != 9-own.Label(i) {
			t.Fatalf("sample %d of class %v is learned as %v", i, own.Label(i), learns.Label(i))
		}
	}
}

func TestUnknownKinds(t *testing.T) {
	if a, err := New(None, "a", 7); a != nil || err != nil {
		t.Errorf("an honest peer has %v, %v", a, err)
	}
	_, err := New("krum", "a", 7)
	if err == nil || !strings.Contains(err.Error(), `"krum" is unknown: use one of none, sign-flip`) {
		t.Errorf("got %v", err)
	}
	for _, kind := range None.Choices()[1:] {
		if mustNew(t, Kind(kind)) == nil {
			t.Errorf("%s has no adversary", kind)
		}
	}
}
