package summing

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// The storms have whole peers fail. Here single links do, and some loops cannot repeat work.
func TestNoFaultStallsTheSumsOrCountsAPartTwice(t *testing.T) {
	for seed := range testkit.Scale[uint64](16, 2000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			repeats := seed%2 == 0
			n := newNetwork(t, seed, 2+int(seed/2%4), repeats)
			switch {
			case repeats && seed%3 > 0:
				n.withRows()
			case repeats && seed%4 > 0:
				n.withIdlePeers(1 << 16)
			}
			n.peers[0].retracts = seed%5 < 2
			for _, p := range n.peers {
				if seed%7 < 3 {
					p.dropsFrom = 0
				}
			}
			const faults = 5
			n.drawFaults(faults, 6*protocol.Second, 5*protocol.Second)
			if n.run(); repeats {
				n.requireMissed(0)
			} else {
				n.requireMissed(faults * testParts)
			}
		})
	}
}

// After a long pause, an agent drops its neighbours from its view, and may have new links before they are back in it.
func TestAPeerCatchesUpIfItsLinksReturnBeforeItsView(t *testing.T) {
	const pause = 3 * protocol.Second
	for seed := range testkit.Scale[uint64](8, 500) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, seed, 2+int(seed%3), true)
			paused, others := n.peers[0], n.peers[1:]
			n.after(protocol.Second+n.upTo(protocol.Second), func() {
				n.when(func() bool { return paused.self.Phase == Working }, func() {
					n.freeze(paused, pause)
					for _, q := range others {
						n.cut(paused, q)
					}
					n.after(pause, func() { n.forget(paused, partTime/2, others...) })
				})
			})
			n.run()
			n.requireMissed(0)
		})
	}
}

func TestHealthyPeersTrainOneTaskInEachStepAndCopyNothing(t *testing.T) {
	for _, repeats := range []bool{false, true} {
		n := newNetwork(t, 1, 3, repeats)
		n.run()
		n.requireMissed(0)
		for _, p := range n.peers {
			if p.actions[Train] != testSteps || p.actions[Load] > 0 || p.head != n.peers[0].head {
				t.Errorf("%s ends at %+v after %v", p.name, p.head, p.actions)
			}
		}
	}
}

func TestOnlyNaNAtSeveralPeersReachesTheSum(t *testing.T) {
	for broken := range 3 {
		n := newNetwork(t, 1, 3, true)
		n.peers[broken].broken = true
		n.run()
		n.requireMissed(0)
	}
	n := newNetwork(t, 1, 2, true)
	n.peers[0].broken, n.peers[1].broken = true, true
	if n.run(); n.peers[0].head.Step != testSteps || vec.Finite(n.peers[0].counts) {
		t.Errorf("two peers with NaN end at %+v with %v", n.peers[0].head, n.peers[0].counts)
	}
}

func TestAReplicaIsCopiedOnlyBeyondRounding(t *testing.T) {
	for offset, want := range map[float32]int{float32Tolerance / 2: 0, 2 * float32Tolerance: 1} {
		n := newNetwork(t, 1, 3, true)
		last := slices.MaxFunc(n.peers, func(p, q *testPeer) int { return byID(p.self, q.self) })
		n.after(protocol.Second, func() { last.offset = offset })
		n.run()
		n.requireMissed(0)
		if last.actions[Load] != want {
			t.Errorf("at a distance of %v, it has had %v", offset, last.actions)
		}
	}
}

func TestASumWithOtherBytesIsNotApplied(t *testing.T) {
	n := newNetwork(t, 1, 2, true)
	n.after(protocol.Second, func() {
		p := n.peers[slices.IndexFunc(n.peers, func(p *testPeer) bool { return p.self.Plan == nil })]
		p.attemptOf(p.leader().Plan).sum = [][]byte{make([]byte, 4*minChunk)}
	})
	n.run()
	n.requireMissed(0)
	if loads := n.peers[0].actions[Load] + n.peers[1].actions[Load]; loads != 1 {
		t.Errorf("%d copies of the state", loads)
	}
}

func TestAPeerDoesNotWaitForEverForAHungDonor(t *testing.T) {
	n := newNetwork(t, 1, 2, true)
	hung, other := n.peers[0], n.peers[1]
	n.after(0, func() { n.step(hung, Begin{Offer: hung.offer, Depth: 1000, Probe: &Probe{}, Origin: 1}) })
	hung.delay = 2 * hungAfter
	n.after(hung.delay, func() { n.agenda = nil })
	if n.run(); other.head.Step != testSteps || other.actions[Load] > 0 {
		t.Errorf("it ends at %+v after %v", other.head, other.actions)
	}
}

func TestCoverHasTheMostParts(t *testing.T) {
	tasks := []Task{{1, Range{0, 3}}, {2, Range{2, 3}}, {3, Range{0, 2}}, {4, Range{6, 1}}, {5, Range{6, 1}}}
	got := cover(tasks)
	if !slices.Equal(got, []Task{tasks[2], tasks[1], tasks[3]}) || !slices.Equal(gaps(got, 8), []Range{{5, 1}, {7, 1}}) {
		t.Errorf("got %v with gaps %v", got, gaps(got, 8))
	}
}

// FuzzMessages passes what Read accepts to a peer in the middle of a step. All that it sends must stay valid.
func FuzzMessages(f *testing.F) {
	offer := Offer{Shape: gradient.Shape{Size: 2}, MicroBatches: 2, Repeats: true}
	begin := Begin{Offer: offer, Probe: &Probe{Weights: []float32{1}}, Origin: 1}
	head, own, other := Head{Chain: hash(1, 0, 0)}, newLink("a").id, newLink("b").id
	terms := []Task{{own, Range{0, 1}}, {other, Range{1, 1}}}
	plan := Plan{Unit: 1, Tasks: terms, Terms: terms, Members: []ID{other, own}, Editions: []uint64{0, 0}, Bits: 8}
	values := gradient.Vector{Bits: 8, Data: make([]byte, 8)}
	entry := &Entry{Parent: head, Plan: plan}
	idle := Status{Links: &[]ID{own}, Head: head, At: head, Offer: offer, Phase: Waiting}
	idle.Results = &[]Result{{Range: Range{1, 1}}}
	idle.Sizes = &stepcost.Sizes{Padded: []int{3, 4}, Trimmed: []int{2, 4}}
	idle.Rates = &[]Rate{{own, 1}}
	leads, ahead := idle, idle
	leads.Plan = &plan
	plan.Order = []int{1, 0}
	ahead.Head, ahead.Last = entry.head(), entry
	current, wants, holds := ahead, idle, idle
	current.Version = version
	piece := Copy{Serial: 1, Head: ahead.Head, Data: make([]byte, minPiece)}
	piece.Size = minPiece + 1
	last := piece
	last.Checksum = extendChecksum(0, make([]byte, minPiece+1))
	last.Offset, last.Last, last.Data = minPiece, true, []byte{0}
	wants.Want = Request{Donor: own, Step: 1, Serial: 1, Has: Prefix{Head: ahead.Head, Bytes: 1}}
	holds.Hold = 1
	for _, messages := range [][]Message{
		{
			idle,
			Chunk{Key: Key{Vector: plan.term(terms[1], head)}, Values: values, More: true},
			Filler{Data: []byte{1}},
			Ask{head, []int{0}},
		},
		{leads, Chunk{Key: Key{Vector: plan.vector(head)}, Values: values, More: false}, ahead},
		{ahead, Answer{Parent: head}, Copy{Serial: 1, Head: ahead.Head, Last: true, Data: []byte{1}}},
		{current, Answer{Parent: head}, piece, last},
		{wants, holds},
	} {
		var encoded bytes.Buffer
		for _, m := range messages {
			_ = Write(&encoded, m) // a buffer does not fail
		}
		f.Add(encoded.Bytes())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		events := []Event{View{Peers: []protocol.Peer{"b"}, Training: true}, Linked{"b"}, begin}
		for in := bytes.NewReader(data); ; {
			m, err := Read(in, newBytes)
			if err != nil {
				break
			}
			events = append(events, Received{From: "b", Message: m})
		}
		m := New(Config{Self: "a"})
		for i := 0; i < len(events); i++ {
			for _, effect := range m.Step(protocol.Time(partTime)*protocol.Time(i), events[i]) {
				if s, ok := effect.(Send); ok && (!s.Message.valid() || Write(io.Discard, s.Message) != nil) {
					t.Fatalf("it sends %+v", s.Message)
				}
				if instruction, _ := effect.(Instruction); instruction.Action == Train {
					events = slices.Insert(events, i+1, Event(Submit{Data: values.Data, Work: 1, Repeats: true}))
				} else if instruction.Give {
					events = slices.Insert(events, i+1, Event(NewGive(values.Data)))
				}
			}
		}
	})
}
