package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// peer is the machine of member "b" of the full graph on a, b and c. The test plays the other two.
type peer struct {
	*Machine
	t     *testing.T
	now   consensus.Time
	log   []consensus.Effect // of the last event
	block consensus.Train    // the latest
	seq   uint64
}

func testConfig(t *testing.T, recipe string) Config {
	t.Helper()
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 3})
	if err != nil {
		t.Fatal(err)
	}
	return Config{
		Config: consensus.Config{
			Self: "b", Members: []consensus.Peer{"a", "b", "c"}, Graph: graph, Params: []float32{0},
			Options: consensus.Options{Recipe: recipe}, Connected: []consensus.Peer{"a", "c"},
		},
		Tensors: []vec.Range{{Hi: 1}},
	}
}

// start returns a peer after its first Wake.
func start(t *testing.T, c Config) *peer {
	t.Helper()
	m, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	p := &peer{Machine: m, t: t}
	p.do(consensus.Wake{})
	return p
}

func (p *peer) do(ev consensus.Event) {
	p.log = append([]consensus.Effect(nil), p.Step(p.now, ev)...)
	for _, block := range only[consensus.Train](p) {
		p.block = block
	}
}

// only returns the effects of the last event that have type T.
func only[T consensus.Effect](p *peer) (found []T) {
	for _, effect := range p.log {
		if e, ok := effect.(T); ok {
			found = append(found, e)
		}
	}
	return found
}

// expect checks that the last event had exactly one effect of its type, and that it equals want.
func expect[T interface {
	consensus.Effect
	comparable
}](p *peer, want T) {
	p.t.Helper()
	if got := only[T](p); len(got) != 1 || got[0] != want {
		p.t.Errorf("got the effects %v, want %v among them", p.log, want)
	}
}

func (p *peer) expectPhase(want Phase) {
	p.t.Helper()
	if got := p.Phase(); got != want {
		p.t.Fatalf("the peer is %s, want %s; effects %v", got, want, p.log)
	}
}

// wait advances to the next Wake and returns the time that has passed.
func (p *peer) wait() consensus.Duration {
	took := p.Wake().Sub(p.now)
	p.now = p.Wake()
	p.do(consensus.Wake{})
	return took
}

// train answers the latest block, in which each step adds 1.
func (p *peer) train() {
	if p.block.Params == nil { // none has begun
		return
	}
	x := []float32{p.block.Params[0] + float32(p.block.Steps)}
	p.now += consensus.Time(consensus.Second / 100)
	p.do(consensus.Trained{Block: p.block.Block, Steps: p.block.Steps, Params: x})
}

func (p *peer) receive(from consensus.Peer, e consensus.Estimate) {
	p.seq++
	e.Seq = p.seq
	p.do(consensus.Received{From: from, Message: e})
}

// round runs a round of recipe dpsgd, in which both neighbours publish x.
func (p *peer) round(x float32) {
	e := consensus.Estimate{Round: p.Round(), Steps: p.Steps() + 1, Degree: 2, Params: []float32{x}}
	p.train()
	p.acknowledge()
	p.receive("a", e)
	p.receive("c", e)
}

func (p *peer) receiveFinal(from consensus.Peer, x float32) {
	p.receive(from, consensus.Estimate{Steps: p.Steps(), Params: []float32{x}, Last: true})
}

// acknowledge reports every estimate of the last event as sent.
func (p *peer) acknowledge() {
	for _, s := range only[consensus.Send](p) {
		if seq, bulk := consensus.Bulk(s.Message); bulk {
			p.do(consensus.Sent{To: s.To, Seq: seq})
		}
	}
}
