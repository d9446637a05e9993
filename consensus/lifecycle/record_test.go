package lifecycle_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// forger rewrites the messages of a peer.
type forger func(consensus.Message) consensus.Message

func (f forger) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	effects = slices.Clone(effects)
	for i, effect := range effects {
		if send, ok := effect.(consensus.Send); ok {
			send.Message = f(send.Message)
			effects[i] = send
		}
	}
	return effects
}

// forgeRecords returns a forger that changes a copy of each Agreement that has a record.
func forgeRecords(change func(*consensus.Agreement)) forger {
	return func(message consensus.Message) consensus.Message {
		a, _ := message.(consensus.Agreement)
		if a.Final == nil {
			return message
		}
		a.Final = new(*a.Final)
		change(&a)
		return a
	}
}

func contentHash(x []float32) uint64 { return protocol.HashOf([]uint64{fragment.Hash(x)}) }

func TestTheCheckpointHasTheFinalRecord(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 100, equal(3))
		m := r.Machine("p1")
		r.finish()
		model := r.Final("p1")
		var stored consensus.State
		text, err := json.Marshal(m.State())
		if err != nil || json.Unmarshal(text, &stored) != nil {
			t.Fatal(err, string(text))
		}
		final := stored.Ending.Final
		if !reflect.DeepEqual(final, m.Final()) || final.Hash != contentHash(model) || len(final.Contributors) != 3 {
			t.Errorf("%s: the record is %+v", recipe, final)
		}

		before, steps := r.agreed("p1"), len(r.bowls[1].gains)
		r.restart(1, false)
		r.wait(consensus.Second)
		if !slices.Equal(r.Final("p1"), model) || r.agreed("p1") != before || len(r.bowls[1].gains) != steps {
			t.Errorf("%s: after a restart: %v", recipe, r.effects["p1"])
		}
	}
}

func TestBothSidesOfAPartitionNameTheOther(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 300, equal(3))
		first, last := r.Machine("p0"), r.Machine("p2")
		r.runSteps(50)
		r.Side("p2", 1)
		r.finish()
		r.requireOneModel(0, 1)
		got := [][]consensus.Peer{first.Unconfirmed(), last.Unconfirmed()}
		if !reflect.DeepEqual(got, [][]consensus.Peer{{"p2"}, {"p0", "p1"}}) || r.agreed("p0").Complete {
			t.Errorf("%s: %v have not confirmed; %v", recipe, got, r.effects)
		}
	}
}

func TestAPeerThatWasStoppedNeedNotConfirm(t *testing.T) {
	r := newRun(t, "auto", 300, equal(5), onGraph("ring"))
	r.runSteps(20)
	r.Leave("p2")
	r.finish()
	if !r.agreed("p0").Complete || !r.agreed("p1").Complete {
		t.Error(r.effects)
	}
}

func TestAModelWithTheWrongHashIsRefused(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 100, equal(4), onGraph("ring"))
		m := r.Machine("p1")
		precede := forgeRecords(func(a *consensus.Agreement) { a.Final.Contributors = make([]consensus.Peer, 9) })
		r.Turn("p0", forger(func(message consensus.Message) consensus.Message {
			if f, _ := message.(consensus.Fragment); f.Kind == protocol.FragmentPart {
				f.Data = slices.Clone(f.Data)
				f.Data[0] ^= 1
				return f
			}
			return precede(message)
		}))
		r.finish()
		r.requireOneModel(1, 2, 3)
		if f := m.Final(); f.Source == "p0" || f.Hash != contentHash(r.Final("p1")) {
			t.Errorf("%s: p1 ends with %+v", recipe, f)
		}
	}
}

// Whatever a member says about final models, the others end in time with a model that matches their record.
func TestFalseRecordsAreBounded(t *testing.T) {
	testkit.Numerical(t)
	for seed := range uint64(*faultSeeds) {
		random := rand.New(rand.NewPCG(seed, 2))
		r := newRun(t, gaining[seed%2], 60, equal(3))
		r.Turn("p0", forgeRecords(func(a *consensus.Agreement) {
			a.Activity = random.Uint64()
			a.Peers = []protocol.PeerState{{Peer: peerName(random.IntN(5)), Standing: protocol.Standing(random.IntN(7))}}
			a.Final.Contributors = make([]consensus.Peer, random.IntN(9))
			a.Final.Parts = []uint64{random.Uint64(), 1}[:1+random.IntN(8)/7]
			a.Final.Hash = protocol.HashOf(a.Final.Parts)
		}))
		r.wait(700 * consensus.Second)
		for _, peer := range []consensus.Peer{"p1", "p2"} {
			if x := r.Final(peer); x == nil || r.agreed(peer).Hash != contentHash(x) {
				t.Errorf("seed %d: %s ends with %v", seed, peer, r.agreed(peer))
			}
		}
	}
}

func TestFalsePositionsOfParametersAreBounded(t *testing.T) {
	testkit.Numerical(t)
	const total = 600
	for _, recipe := range gaining {
		for _, lie := range []float64{0, total, math.NaN(), math.Inf(1)} {
			r := newRun(t, recipe, total, equal(4))
			r.Turn("p3", forger(func(message consensus.Message) consensus.Message {
				return protocol.WithPosition(message, lie)
			}))
			r.finish()
			least := (total - 4*16) / (1.25 * 4) * 0.95 // see TestFalseReportsAreBounded
			if gains := r.bowls[0].gains; float64(len(gains)) < least || len(gains) > total || slices.Max(gains) > 4 {
				t.Errorf("%s, position %v: %d steps with gains up to %.1f", recipe, lie, len(gains), slices.Max(gains))
			}
		}
	}
}
