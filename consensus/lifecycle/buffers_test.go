package lifecycle

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	withdrawal = "fetch-buffers final=true"
	requestToA = "fetch-buffers from=a final=true"
	requestToC = "fetch-buffers from=c final=true"
)

func (p *peer) expectBufferRequests(want ...string) {
	p.t.Helper()
	var got []string
	for _, request := range only[consensus.FetchBuffers](p) {
		got = append(got, request.String())
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("got the requests %q, want %q", got, want)
	}
}

// completer returns a peer that has the parameters of c's record, and waits for its buffers. Its own model was 1.
func completer(t *testing.T, value float32) (*peer, *protocol.Final) {
	t.Helper()
	c := clockedConfig(t, "a", "c")
	c.Limits.Steps = 1
	c.Params = []float32{1}
	c.Buffers = true
	p := start(t, c)
	for _, name := range c.Connected {
		p.hearReport(name, protocol.Progress{Stage: protocol.StageAgreeing, Position: 1, Total: 1})
	}
	p.do(consensus.Finish{})
	record := recordOf(value, "c", "a", "c")
	p.hearRecord("c", record)
	if value != 1 {
		p.expectBufferRequests()
		p.hearPart("c", record, value)
	}
	p.expectState(completing)
	p.expectBufferRequests(requestToC)
	return p, record
}

func TestAJoiningPeerRequestsBuffersOnlyIfItsDriverAsks(t *testing.T) {
	state := func(params ...float32) consensus.StateFetched {
		return consensus.StateFetched{Snapshot: consensus.Snapshot{Params: params}, Donors: []consensus.Peer{"c", "a"}}
	}
	for name, c := range map[string]struct {
		buffers bool
		answer  consensus.StateFetched
		want    []string
	}{
		"a state":         {true, state(7), []string{"fetch-buffers from=c,a"}},
		"no buffers":      {false, state(7), nil},
		"a refused state": {true, state(7, 7), nil},
		"a new run":       {true, consensus.StateFetched{Stateless: []consensus.Peer{"a"}}, []string{"fetch-buffers from=a"}},
		"the lowest name": {true, consensus.StateFetched{Stateless: []consensus.Peer{"b", "c"}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			config := testConfig(t, "dpsgd")
			config.Join = true
			config.Connected = nil
			config.Buffers = c.buffers
			p := start(t, config)
			p.do(c.answer)
			p.expectBufferRequests(c.want...)
		})
	}
}

func TestAPeerConfirmsARecordOnlyWithItsBuffers(t *testing.T) {
	for _, value := range []float32{1, 2} {
		p, record := completer(t, value)
		p.hearRecord("a", record)
		p.hearPart("c", record, value)
		if awaited := p.Awaited(); !slices.Equal(awaited, []consensus.Peer{"c"}) || p.ending.told.Final != nil {
			t.Errorf("it waits for %v, and offers %v", awaited, p.ending.told.Final)
		}
		p.do(consensus.BuffersFetched{})
		expect(p, consensus.Agreed{Source: "c", Complete: true, Hash: record.Hash})
		p.expectModel(value)
	}
}

func TestADonorWaitsForANeighbourWithOtherBuffers(t *testing.T) {
	p, record := completer(t, 1)
	p.do(consensus.BuffersFetched{})
	p.hearRecord("a", recordOf(1, "a", "a"))
	p.expectState(holding)
	p.hearRecord("a", record)
	p.expectPhase(Ended)
}

func TestAnotherHolderReplacesADonorOfBuffers(t *testing.T) {
	for _, fault := range []consensus.Event{consensus.BuffersFetched{Failed: true}, consensus.Left{Peer: "c"}} {
		p, record := completer(t, 2)
		p.hearRecord("a", record)
		p.do(fault)
		p.expectBufferRequests(withdrawal, requestToA)
		p.expectFragments(protocol.FragmentFetch)
	}
}

func TestAPeerKeepsItsRecordIfTheBuffersOfABetterOneFail(t *testing.T) {
	p, record := completer(t, 1)
	p.do(consensus.BuffersFetched{})
	p.hearRecord("a", recordOf(1, "a", "a", "c"))
	p.expectBufferRequests(requestToA)
	p.do(consensus.BuffersFetched{Failed: true})
	expect(p, consensus.Agreed{Source: "c", Hash: record.Hash})
}

func TestAPeerWithoutTheBuffersKeepsTheParametersAndSaysSo(t *testing.T) {
	p, record := completer(t, 2)
	if took := p.waitForEnd(func() {}); took > 2*health.MaxLatency { // for c's buffers, and then for a
		t.Errorf("it ends after %v", took)
	}
	expect(p, consensus.Agreed{Source: "b", Hash: record.Hash})
	p.expectModel(2)
}

func TestBuffersThatKeepArrivingProlongTheWaitWithinALimit(t *testing.T) {
	p, _ := completer(t, 1)
	took := p.waitForEnd(func() { p.do(consensus.BuffersFetched{Partly: true}) })
	if took < health.StallTimeout || took > health.StallTimeout+health.MaxLatency {
		t.Errorf("it ends after %v", took)
	}
}

func TestTheActivityOfOthersDoesNotProlongTheWaitForBuffers(t *testing.T) {
	p, _ := completer(t, 1)
	for limit := p.now.Add(health.MaxLatency); p.now < limit; p.wait() {
		p.expectState(completing)
		p.do(consensus.Received{From: "a", Message: protocol.Agreement{Activity: p.ending.activity + 1}})
	}
	p.expectState(holding)
}

func TestAnInterruptWithdrawsTheRequestForBuffers(t *testing.T) {
	p, _ := completer(t, 1)
	p.do(consensus.Leaving{})
	p.expectBufferRequests(withdrawal)
	expect(p, consensus.Agreed{})
	p.do(consensus.BuffersFetched{})
	expect(p, consensus.Ignored{Reason: consensus.ReasonKnown})
}
