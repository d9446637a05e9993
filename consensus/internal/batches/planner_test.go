package batches

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestTheSecondBatchIsDividedByTheTrainersOwnTimes(t *testing.T) {
	const loading = protocol.Time(100 * protocol.Second)
	var planners [2]Planner
	var partners [2]Partner
	var rounds [2]Round
	groupOf := func(i int) Group {
		return Group{Members: 2, Neighbours: 1, Partners: []*Partner{&partners[1-i]}, Before: i}
	}
	for i, work := range []protocol.Duration{protocol.Second, 3 * protocol.Second} {
		done := protocol.Trained{
			Steps: 1, Untimed: true, Portion: protocol.Portion{First: 4 * i, Count: 4, Of: 8},
			Course: protocol.Course{Layout: protocol.Layout{MicroBatches: 8}, Work: work},
		}
		rounds[i] = planners[i].Plan(Round{}, groupOf(i))
		planners[i].Trained(&rounds[i], groupOf(i), done, 0, loading)
		offer, _ := planners[i].Offer()
		offer.Portion = done.Portion
		partners[i].Hear(offer, 1, true)
	}
	for i, want := range []protocol.Portion{{Count: 6, Of: 8}, {First: 6, Count: 2, Of: 8}} {
		if got := planners[i].Plan(rounds[i], groupOf(i)).Portion; got != want {
			t.Errorf("peer %d takes %+v, want %+v", i, got, want)
		}
	}
}

var eight = protocol.Layout{MicroBatches: 8}

// timed returns a planner that has timed whole steps of a second, and three equally fast partners at step 2.
func timed(forced bool) (*Planner, Group) {
	p := &Planner{Forced: forced}
	g := Group{Members: 4, Neighbours: 3}
	for range 2 {
		r := p.Plan(Round{}, g)
		done := protocol.Trained{Steps: 1, Course: protocol.Course{Layout: eight}}
		p.Trained(&r, g, done, 0, protocol.Time(protocol.Second))
	}
	offer, _ := p.Offer()
	offer.Portion = protocol.Portion{Count: 2, Of: 8}
	for range 3 {
		n := &Partner{}
		n.Hear(offer, 2, true)
		g.Partners = append(g.Partners, n)
	}
	return p, g
}

func TestWhichPartnersGetAPortion(t *testing.T) {
	for name, c := range map[string]struct {
		step               float64
		spare, heard, want bool
	}{
		"in the last step":         {step: 2, want: true},
		"in the next step already": {step: 3, want: true},
		"silent":                   {step: 1},
		"late in the last step":    {step: 1, heard: true, want: true},
		"spare in the last step":   {step: 2, spare: true, want: true},
		"spare in the next step":   {step: 3, spare: true, heard: true},
		"with batches of its own":  {heard: true},
	} {
		p, g := timed(false)
		n := g.Partners[0]
		n.Step, n.Spare, n.heard = c.step, c.spare, c.heard
		if r := p.Plan(Round{Step: 2}, g); n.Awaited != c.want || (r.Peers == 4) != c.want {
			t.Errorf("%s: awaited %t, among %d peers", name, n.Awaited, r.Peers)
		}
	}
}

func TestSharingEndsAfterNineFailures(t *testing.T) {
	for want, c := range map[string]struct {
		took     protocol.Duration
		complete bool
	}{
		"timed out":        {protocol.Second / 2, false},
		"not much shorter": {protocol.Second * 2 / 3, true},
	} {
		p, g := timed(false)
		for failures := range 9 {
			r := p.Plan(Round{Step: 2}, g)
			if !r.Shared() {
				t.Fatalf("after %d failures: %+v", failures, r)
			}
			p.Record(r.Division, c.took, c.complete)
		}
		r := p.Plan(Round{Step: 2}, g)
		if _, offers := p.Offer(); offers || !strings.Contains(r.Obstacle, want) {
			t.Errorf("%s: offers %t, and plans %+v", want, offers, r)
		}
	}
}

func TestForcedSharingWaitsLongerUpToALimit(t *testing.T) {
	const portion = protocol.Second / 4
	p, g := timed(true)
	for _, want := range []protocol.Duration{1, 4, 16, 64, 64} {
		r := p.Plan(Round{Step: 2}, g)
		done := protocol.Trained{Steps: 1, Portion: r.Portion, Course: protocol.Course{Layout: eight}}
		if !p.Trained(&r, g, done, 0, protocol.Time(portion)) || r.Margin != want*portion {
			t.Fatalf("got %+v, want a margin of %d portions", r, want)
		}
		for step := range 41 { // two of them miss the deadline within 16 steps
			p.Record(r.Division, protocol.Second, step != 0 && step != 25 && step != 40)
		}
	}
}

func TestTheWaitShortensOnlyIfTheLinksRecover(t *testing.T) {
	const portion = protocol.Second / 4
	for took, want := range map[protocol.Duration]protocol.Duration{1: 1, 2: 4, 10: 16, 20: 64} {
		p, g := timed(true)
		var r Round
		for step := range 300 {
			r = p.Plan(Round{Step: 2}, g)
			done := protocol.Trained{Steps: 1, Portion: r.Portion, Course: protocol.Course{Layout: eight}}
			p.Trained(&r, g, done, 0, protocol.Time(portion))
			p.Record(r.Division, took*portion, step >= 2*maxBackoffs)
		}
		if r.Margin != want*portion {
			t.Errorf("steps of %d portions leave a margin of %v, want %d portions", took, r.Margin, want)
		}
	}
}

func TestALatePeerAwaitsOnlyThePartnersAtTheFront(t *testing.T) {
	_, g := timed(false)
	g.Partners[0].Step = 9
	g.Partners[1].Step = 8
	g.Partners[2].Step = 10
	g.Partners[2].Spare = true
	r := Round{Step: 3}
	if r.CatchUp(g); r.Step != 9 || !r.Awaits(g) || g.Partners[2].Awaited {
		t.Errorf("got %+v", r)
	}
	g.Partners[1].Step = 9
	if r.Awaits(g) {
		t.Error("it still waits")
	}
}

func TestMicroBatchesReplaceRowsThatSaveNoTime(t *testing.T) {
	layout := protocol.Layout{MicroBatches: 2, Rows: 16, Splits: true}
	p, g := timed(false)
	p.layout = layout
	for _, n := range g.Partners {
		n.offer = layout
	}
	for step := range 20 {
		r := p.Plan(Round{Step: 2}, g)
		if !r.Shared() || r.Rows != (step < 10) {
			t.Fatalf("step %d: %+v", step, r)
		}
		done := protocol.Trained{Steps: 1, Untimed: true, Portion: r.Portion, Course: protocol.Course{Layout: layout}}
		p.Trained(&r, g, done, 0, protocol.Time(protocol.Second/2))
		p.Record(r.Division, protocol.Second/2, true)
	}
}

func TestWithoutAGainAnySavingPays(t *testing.T) {
	for share, want := range map[float64]bool{0.9: true, 1.1: false} {
		p, g := timed(false)
		done := protocol.Trained{Steps: 1, Untimed: true, Course: protocol.Course{Layout: eight, MaxGain: 1}}
		p.Trained(&Round{}, g, done, 0, 0)
		for range 9 {
			p.Record(p.Plan(Round{Step: 2}, g).Division, protocol.Second.Times(share), true)
		}
		if _, offers := p.Offer(); offers != want {
			t.Errorf("after steps of %v times a whole one, the peer offers to share: %t", share, offers)
		}
	}
}
