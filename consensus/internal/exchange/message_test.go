package exchange

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestInvalidAndUnsolicitedMessagesAreIgnored(t *testing.T) {
	type message = protocol.Fragment
	w := newNetwork(t, "full", 2)
	w.run(second)
	const offer = protocol.FragmentOffer
	for reason, messages := range map[string][]message{
		protocol.ReasonMalformed: {
			{},
			{Kind: 99},
			{Kind: offer, Index: -1},
			{Kind: offer, Index: 8},
			{Kind: offer, Data: []byte{1}},
			{Kind: offer, Share: float32(math.NaN())},
			{Kind: offer, Gain: 0.5},
			{Kind: offer, StepTime: -1},
			{Kind: offer, Round: math.MaxUint64},
			{Kind: protocol.FragmentAsk},
			{Kind: protocol.FragmentAsk, Data: make([]byte, 134)},
		},
		protocol.ReasonNoExchange: {
			{Kind: protocol.FragmentAccept},
			{Kind: protocol.FragmentAsk, Data: []byte{0}},
			{Kind: protocol.FragmentAnswer, Data: []byte{1}},
			{Kind: protocol.FragmentPart, Data: make([]byte, 1024)},
		},
	} {
		for _, f := range messages {
			f.Phase = protocol.PhaseTraining
			got := w.peers[0].handle(protocol.Received{From: "p01", Message: f})
			if len(got) != 1 || got[0] != (protocol.Ignored{From: "p01", Reason: reason}) {
				t.Errorf("%v: got %v, want %s", f, got, reason)
			}
		}
	}
}

func TestReplayedExchangesChangeNothing(t *testing.T) {
	w := newNetwork(t, "full", 2)
	p := w.peers[0]
	var recorded []protocol.Fragment
	w.lose = func(_, to *peer, f *protocol.Fragment) bool {
		if to == p && f.Kind != protocol.FragmentStatus {
			recorded = append(recorded, *f)
		}
		return false
	}
	w.run(2 * second)
	w.lose = losing(protocol.FragmentOffer)
	w.run(second)
	before := slices.Clone(p.x)
	for _, f := range recorded {
		p.handle(protocol.Received{From: "p01", Message: f})
		w.run(20 * ms)
	}
	if len(recorded) == 0 || !slices.Equal(p.x, before) {
		t.Errorf("%d replayed messages changed the parameters", len(recorded))
	}
}

func TestExtremeHeadersDoNotSeparateTheOtherPeers(t *testing.T) {
	for name, change := range map[string]func(to *peer, f *protocol.Fragment){
		"long step":  func(_ *peer, f *protocol.Fragment) { f.StepTime = math.MaxInt64 },
		"short step": func(_ *peer, f *protocol.Fragment) { f.StepTime = 1 },
		"loss":       func(_ *peer, f *protocol.Fragment) { f.Loss, f.StepTime = math.MaxFloat32, second },
		"NaN loss":   func(_ *peer, f *protocol.Fragment) { f.Loss = float32(math.NaN()) },
		"gain":       func(_ *peer, f *protocol.Fragment) { f.Gain = float32(math.Inf(1)) },
		"phase":      func(_ *peer, f *protocol.Fragment) { f.Phase = protocol.Phase(1 + f.ID%3) },
		"no data":    func(_ *peer, f *protocol.Fragment) { f.Data = nil },
		"round":      func(to *peer, f *protocol.Fragment) { f.Round = to.round + protocol.MaxLead },
	} {
		w := newNetwork(t, "star", 3)
		w.peers[1].step *= 3
		w.lose = func(from, to *peer, f *protocol.Fragment) bool {
			if from == w.peers[2] {
				change(to, f)
			}
			return false
		}
		w.run(20 * second)
		if age := w.now.Sub(slices.Min(w.peers[1].neighbours[0].met)); age > 5*second {
			t.Errorf("%s: the other peers have not exchanged a fragment for %v", name, age)
		}
		within(t, name+": progress", w.peers[1].progress(), -5, 5)
	}
}

func TestOffersHoldBoundedMemory(t *testing.T) {
	w := newNetwork(t, "star", 40)
	p := w.peers[0]
	w.lose = losing(protocol.FragmentOffer)
	w.run(second + 50*ms)
	for id := range 100 {
		for _, q := range w.peers[1:] {
			p.handle(protocol.Received{From: q.setup.Self, Message: protocol.Fragment{
				Kind: protocol.FragmentOffer, Phase: protocol.PhaseFinishing, ID: uint64(1000 + id), Index: id % 8,
			}})
		}
	}
	within(t, "promises", float64(len(p.promises)), 1, 64)
	w.run(5 * second)
	within(t, "promises after their timeout", float64(len(p.promises)), 0, 0)
}
