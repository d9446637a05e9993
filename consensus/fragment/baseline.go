package fragment

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// anchor remembers a fragment as it was after its last exchange, so that a slow peer can tell its own progress and
// enlarge it. A copy would cost a whole model. The anchor is a lattice code instead, which the peer later decodes
// against its current values, and costs an eighth.
type anchor struct {
	blocks []anchorBlock // nil: no faster neighbour asks about the fragment
	unused int           // moves since one did
	access uint64        // in which one last did
}

type anchorBlock struct {
	codes [vec.LatticeBytes]byte
	sum   uint32
	scale scale // 0: no codes
}

// set reports whether any block has codes.
func (a *anchor) set() bool {
	return slices.ContainsFunc(a.blocks, func(b anchorBlock) bool { return b.scale != 0 })
}

// progress is the way back from a block's values to its anchor.
type progress struct {
	diff [vec.LatticeBytes]byte
	step float32 // 0: unknown
	next scale   // for the new anchor
}

// maxUnused is the number of moves after which an anchor is dropped.
const maxUnused = 32

// measureProgress fills s.progress for a fragment, or empties it if the fragment needs no anchor.
func (s *runner) measureProgress(t protocol.Task, x []float32) {
	a := &s.anchors[t.Index]
	switch a.unused++; {
	case t.Gain > 1 && a.blocks == nil:
		*a = anchor{blocks: make([]anchorBlock, blocksIn(len(x)))}
	case t.Gain > 1:
		a.unused = 0
	case a.unused > maxUnused || t.Share == 1:
		*a = anchor{}
	}
	s.progress = slices.Grow(s.progress[:0], len(a.blocks))[:len(a.blocks)]
	for b := range a.blocks {
		p, c := &s.progress[b], a.blocks[b].scale
		if p.step, p.next = 0, 0; c == 0 {
			continue
		}
		stats := s.lattice.Diff(&p.diff, &a.blocks[b].codes, s.block(x, b), 1/c.step())
		switch {
		case !c.holds(stats.Peak) || stats.Sum != a.blocks[b].sum:
			p.next = scaleFor(grow * grow * c.step())
		case t.Gain > 1 && a.access != s.access: // a second answer in one turn finds no progress
			p.step, p.next = c.step(), c.afterDecoding(stats.Largest)
		default:
			p.step, p.next = c.step(), c
		}
	}
}

// withProgress returns block b of x with its progress multiplied by gain. It does not change x.
func (s *runner) withProgress(x []float32, b int, gain float32) *[vec.LatticeValues]float32 {
	block := s.block(x, b)
	if gain == 1 || len(s.progress) == 0 || s.progress[b].step == 0 {
		return block
	}
	s.scratch = *block
	vec.LatticeAdd(&s.scratch, &s.progress[b].diff, (1-gain)*s.progress[b].step)
	return &s.scratch
}

// renewAnchor anchors a fragment that has moved. Progress that no faster neighbour has taken stays measurable.
func (s *runner) renewAnchor(t protocol.Task, x []float32) {
	for b := range s.progress {
		a := &s.anchors[t.Index].blocks[b]
		if a.scale = cmp.Or(s.progress[b].next, s.records[b].scale); a.scale == 0 {
			continue
		}
		taken := min(t.Gain, 1)
		if s.records[b].tag == tagSample {
			taken = 0
		}
		stats := s.lattice.Encode(&a.codes, s.withProgress(x, b, taken), 1/a.scale.step())
		if a.sum = stats.Sum; !a.scale.holds(stats.Peak) {
			a.scale = 0
		}
	}
	if t.Gain > 1 {
		s.anchors[t.Index].access = s.access
	}
}
