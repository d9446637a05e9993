package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
)

func joining(t *testing.T, recipe string, ownInitial bool) *peer {
	c := testConfig(t, recipe)
	c.Join, c.Connected, c.OwnInitial, c.Limits = true, nil, ownInitial, Limits{Steps: 100}
	p := start(t, c)
	expect(p, consensus.FetchState{})
	p.expectPhase(Joining)
	return p
}

func TestAJoiningPeerAdoptsTheFetchedState(t *testing.T) {
	p := joining(t, "dpsgd", false)
	awaited := p.AwaitsState()
	p.do(consensus.StateFetched{Snapshot: consensus.Snapshot{Steps: 500, Params: []float32{7}}})
	if expect(p, consensus.Connect{}); !awaited || p.AwaitsState() {
		t.Errorf("AwaitsState is %t before the answer, and %t after it", awaited, p.AwaitsState())
	}
	if p.Params()[0] != 7 || p.Steps() != 500 || len(only[consensus.Halt](p)) > 0 {
		t.Errorf("got %v at step %d, and the effects %v; unconfirmed steps must not halt it", p.Params(), p.Steps(), p.log)
	}
	p.do(consensus.StateFetched{Snapshot: consensus.Snapshot{Params: []float32{9}}})
	expect(p, consensus.Ignored{Reason: consensus.ReasonKnown})
}

func TestAStateOfAnotherSizeIsIgnored(t *testing.T) {
	p := joining(t, "dpsgd", false)
	p.do(consensus.StateFetched{Snapshot: consensus.Snapshot{Origin: "a", Params: []float32{7, 7}}})
	expect(p, consensus.Ignored{From: "a", Reason: consensus.ReasonWrongLength})
	expect(p, consensus.Connect{})
}

func TestOnlyIndependentModelsWaitForALowerName(t *testing.T) {
	for _, c := range []struct {
		recipe     string
		ownInitial bool
		other      consensus.Peer
		retries    int
	}{
		{"dpsgd", true, "a", joinRetries},
		{"dpsgd", true, "c", 0},
		{"dpsgd", false, "a", 0},
		{"trickle", true, "a", 0},
	} {
		p, retries := joining(t, c.recipe, c.ownInitial), 0
		none := consensus.StateFetched{Stateless: []consensus.Peer{"b", c.other}}
		for p.do(none); len(only[consensus.Connect](p)) == 0; p.do(none) {
			if retries++; p.wait() != health.MinTimeout {
				t.Fatalf("%+v: retry %d at %d ns", c, retries, p.now)
			}
			expect(p, consensus.FetchState{})
		}
		if retries != c.retries || p.Fetching() != (c.recipe == "trickle") {
			t.Errorf("%+v: %d retries, and fetching is %t", c, retries, p.Fetching())
		}
	}
}

func TestAJoiningPeerEndsAtOnce(t *testing.T) {
	for _, recipe := range []string{"dpsgd", "trickle"} {
		p := joining(t, recipe, false)
		p.do(consensus.Finish{})
		expect(p, consensus.Ended{})
	}
}
