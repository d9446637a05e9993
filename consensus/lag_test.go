package consensus

import (
	"maps"
	"slices"
	"testing"
)

// linkedPeer drives peer a of a clique of five, whose blocks take 1000. Each neighbour acknowledges an estimate after
// its delay, and publishes in every block.
type linkedPeer struct {
	m        *Machine
	now      Time
	delays   map[Peer]Duration
	due      map[Time][]Event
	sent     map[Peer]int // estimates since run was called
	encoded  map[Peer]int // those with a frame
	mixes    map[Peer]int
	leastMix map[Peer]float32
}

func newLinkedPeer(t *testing.T, recipe string) *linkedPeer {
	t.Helper()
	m, err := New(Config{
		Self: "a", Members: peerNames(5), Graph: ring(5, 2), Params: make([]float32, 256),
		Options: Options{Recipe: recipe, LocalSteps: 1}, Connected: peerNames(5)[1:],
	})
	if err != nil {
		t.Fatal(err)
	}
	return &linkedPeer{m: m, due: map[Time][]Event{0: {Wake{}}}}
}

// run continues for a number of blocks. The delays are those of b, c, d and e, in multiples of 10; 0 fails sends.
func (p *linkedPeer) run(blocks int, delays ...Duration) {
	p.delays, p.sent, p.encoded = map[Peer]Duration{}, map[Peer]int{}, map[Peer]int{}
	p.mixes = map[Peer]int{}
	p.leastMix = map[Peer]float32{"b": 1, "c": 1, "d": 1, "e": 1}
	for i, delay := range delays {
		p.delays[peerNames(5)[i+1]] = delay
	}
	for end := p.now + Time(1000*blocks); p.now < end; p.now += 10 {
		if p.now > 0 && p.now%1000 == 0 {
			for _, from := range peerNames(5)[1:] {
				e := Estimate{Seq: uint64(p.now), StepTime: 1000, Weight: 1000, Degree: 4, Params: make([]float32, 256)}
				p.step(Received{From: from, Message: e})
			}
		}
		for _, ev := range p.due[p.now] {
			p.step(ev)
		}
		if p.m.Wake() <= p.now {
			p.step(Wake{})
		}
	}
}

func (p *linkedPeer) step(ev Event) {
	later := func(d Duration, ev Event) { p.due[p.now.Add(d)] = append(p.due[p.now.Add(d)], ev) }
	for _, effect := range p.m.Step(p.now, ev) {
		switch e := effect.(type) {
		case Train:
			later(1000, Trained{Block: e.Block, Params: make([]float32, 256), Steps: 1})
		case Send:
			estimate := e.Message.(Estimate)
			if delay := p.delays[e.To]; delay > 0 {
				later(delay, Sent{To: e.To, Seq: estimate.Seq})
			} else {
				later(10, SendFailed{To: e.To, Seq: estimate.Seq})
			}
			p.sent[e.To]++
			p.encoded[e.To] += min(len(estimate.Frame), 1)
		case Mixed:
			for _, used := range e.Used {
				p.mixes[used.Peer]++
				p.leastMix[used.Peer] = min(p.leastMix[used.Peer], used.Weight)
			}
		}
	}
}

func TestALaggingLinkDelaysNoOther(t *testing.T) {
	const never = 1e9
	for name, c := range map[string]struct {
		delays []Duration
		want   map[Peer]int // estimates in 60 blocks
	}{
		"fast links":       {[]Duration{10, 10, 10, 900}, map[Peer]int{"b": 60, "c": 60, "d": 60, "e": 60}},
		"one slow link":    {[]Duration{10, 10, 10, 5500}, map[Peer]int{"b": 60, "c": 60, "d": 60, "e": 10}},
		"two slow links":   {[]Duration{10, 10, 2500, 5500}, map[Peer]int{"b": 60, "c": 60, "d": 20, "e": 10}},
		"paused neighbour": {[]Duration{10, 10, 10, never}, map[Peer]int{"b": 60, "c": 60, "d": 60}},
		"three slow links": {[]Duration{10, 5500, 5500, 5500}, map[Peer]int{"b": 10, "c": 10, "d": 10, "e": 10}},
		"a slow uplink":    {[]Duration{1400, 2800, 4200, 5600}, map[Peer]int{"b": 10, "c": 10, "d": 10, "e": 10}},
	} {
		for _, recipe := range []string{"auto", "pulse"} {
			p := newLinkedPeer(t, recipe)
			p.run(60, c.delays...)
			if p.run(60, c.delays...); !maps.Equal(p.sent, c.want) {
				t.Errorf("%s, %s: sent %v, want %v", recipe, name, p.sent, c.want)
			}
		}
	}
}

// Only the lagging link is compressed, and only its neighbour is mixed as a distant one. Both end with the lag.
func TestALaggingLinkRecovers(t *testing.T) {
	p := newLinkedPeer(t, "auto")
	p.run(30, 10, 10, 10, 5500)
	p.run(30, 10, 10, 10, 5500)
	if p.encoded["e"] != p.sent["e"] || p.encoded["b"] != 0 || p.m.State().Send != 10 {
		t.Errorf("sent %v, of them encoded %v; the send time is %d", p.sent, p.encoded, p.m.State().Send)
	}
	if p.leastMix["b"] != 0.2 || p.leastMix["e"] != 0.4 || p.mixes["e"] != 5 {
		t.Errorf("during the lag: least weights %v, mixes %v", p.leastMix, p.mixes)
	}
	p.run(30, 10, 10, 10, 10)
	p.run(30, 10, 10, 10, 10)
	if p.sent["e"] != 30 || p.encoded["e"] != 0 || slices.Min(slices.Collect(maps.Values(p.leastMix))) != 0.2 {
		t.Errorf("after the lag: sent %v, encoded %v, least weights %v", p.sent, p.encoded, p.leastMix)
	}
}

// A link on which every send has failed is not measured, so it does not make the others look slow.
func TestFailedLinksMakeNoOtherLag(t *testing.T) {
	p := newLinkedPeer(t, "auto")
	p.run(60, 0, 0, 5500, 5500)
	if p.run(60, 0, 0, 5500, 5500); p.sent["b"] != 10 || p.sent["e"] != 10 {
		t.Errorf("sent %v, want 10 to each", p.sent)
	}
}
