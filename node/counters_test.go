package node

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/worker"
)

func TestStandingRoundTrip(t *testing.T) {
	t.Parallel()
	want := Standing{
		Estimate: Estimate{Round: 3, Steps: 40, Params: []float32{1, -2.5, 1e-30}},
		Trained:  40, Lost: 2, Rounds: 7, Waited: time.Second, Asked: 4 * time.Second, Late: time.Millisecond,
		Influence: []consensus.Influence{{Peer: "a", Value: 0.25}, {Peer: "b", Value: 0.75}}, Sent: 9, Links: 1,
	}
	var wire bytes.Buffer
	if err := want.Write(&wire); err != nil {
		t.Fatal(err)
	}
	text := wire.String()
	got, err := ReadStanding(strings.NewReader(text), 3)
	if err != nil || cmp.Diff(want, got) != "" {
		t.Error(err, cmp.Diff(want, got))
	}
	for what, bad := range map[string]string{
		"short": text[:len(text)-1], "long": text + "x", "no line": "{}", "no JSON": "{\n",
		"endless": strings.Repeat(" ", 2<<20),
	} {
		if _, err := ReadStanding(strings.NewReader(bad), 3); err == nil {
			t.Errorf("%s: no error", what)
		}
	}
}

// FuzzReadStanding checks that any accepted input survives a round trip.
func FuzzReadStanding(f *testing.F) {
	var whole bytes.Buffer
	if err := (Standing{Estimate: Estimate{Steps: 4, Params: []float32{1, -2}}, Links: 1}).Write(&whole); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add([]byte("{}\n12345678"))
	f.Fuzz(func(t *testing.T, content []byte) {
		got, err := ReadStanding(bytes.NewReader(content), 2)
		if err != nil {
			return
		}
		var again bytes.Buffer
		if err := got.Write(&again); err != nil {
			t.Fatal(err)
		}
		first := again.String()
		twice, err := ReadStanding(&again, 2)
		if err != nil {
			t.Fatalf("what was read and written cannot be read: %v", err)
		}
		if err := twice.Write(&again); err != nil || again.String() != first {
			t.Fatalf("%q became %q, error %v", first, again.String(), err)
		}
	})
}

func TestOverloaded(t *testing.T) {
	t.Parallel()
	var a, slow counters
	slow.addBlock(worker.Result{Scheduled: 16 * time.Millisecond, Late: 8 * time.Millisecond})
	if !slow.read().Overloaded() {
		t.Error("late by 50 % does not count as overloaded")
	}
	a.addBlock(worker.Result{Scheduled: 100 * time.Millisecond, Late: 30 * time.Millisecond})
	if a.read().Overloaded() {
		t.Error("late by 30 % counts as overloaded")
	}
	a.addBlock(worker.Result{Scheduled: 10 * time.Millisecond, Late: 10 * time.Millisecond})
	if !a.read().Overloaded() {
		t.Error("late by 36 % does not count as overloaded")
	}
}
