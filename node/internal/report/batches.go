package report

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/notice"
)

// divisions follows how the peers divide their batches.
type divisions struct {
	latest string
	blocks int      // in a row that latest describes
	peers  int      // in the last printed division
	said   []string // the printed divisions among that many peers
}

// steadyBlocks is the number of blocks for which a division must last to be reported, except for a first one of rows.
const steadyBlocks = 4

// printDivision prints how the peers divide a batch when that has changed.
func (r *Reporter) printDivision(last summing.Report) {
	s, d, bits := &r.divisions, last.Division, last.Bits
	text := describeDivision(d)
	if last.Solo != "" {
		d = protocol.Division{} // the block may still have had a sum
		text = "the fastest peer trains alone, and the others stand by: " + last.Solo
	}
	if d.Peers > 1 && bits != gradient.Exact {
		text += fmt.Sprintf("; gradients are compressed to %d bits", bits)
	}
	if text != s.latest {
		s.latest = text
		s.blocks = 0
	}
	s.blocks++
	beginsSharing := s.said == nil && d.Rows && d.Peers > 1 // that line has no portions, which take time to settle
	isDue := s.blocks == steadyBlocks || beginsSharing || last.Solo != ""
	if !isDue || s.latest == "" {
		return
	}
	if d.Peers != s.peers {
		s.peers = d.Peers
		s.said = nil
	}
	if !slices.Contains(s.said, s.latest) { // noise in the step times moves a micro-batch back and forth
		s.said = append(s.said, s.latest)
		notice.News.Sayf(r.Say, "batches", "%s", s.latest)
	}
}

// describeDivision returns "" if the trainer cannot divide its batches.
func describeDivision(d protocol.Division) string {
	switch {
	case d.Obstacle != "":
		return "each peer takes whole batches: " + d.Obstacle
	case d.Peers == 0:
		return ""
	case d.Rows && d.Peers == 1:
		return fmt.Sprintf("one peer takes all %d rows", d.Of)
	case d.Rows: // the portions change with every step
		return fmt.Sprintf("%d peers divide the %d rows of each batch", d.Peers, d.Of)
	case d.Peers == 1:
		return fmt.Sprintf("one peer takes all %d micro-batches", d.Of)
	case d.Least == d.Most:
		return fmt.Sprintf("each of %d peers takes %d of %d micro-batches", d.Peers, d.Most, d.Of)
	}
	return fmt.Sprintf("each of %d peers takes %d to %d of %d micro-batches", d.Peers, d.Least, d.Most, d.Of)
}
