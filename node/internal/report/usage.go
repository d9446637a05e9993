package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/observe"
)

// usage follows the sums of shared steps, and where their time goes.
type usage struct {
	recent []summing.Report // of the last blocks
	totals map[consensus.Peer]namedUsage

	sums     summing.Sums // a block may have several
	alone    int          // blocks of a solo
	averaged int          // blocks of whole batches that were averaged with other peers
}

type namedUsage struct {
	summing.Usage
	name string // a peer that has left has none any more
}

// recentBlocks is the number over which the dashboard averages.
const recentBlocks = 8

// Sharing is called for each block.
func (r *Reporter) Sharing(last summing.Report) {
	r.printDivision(last)
	u := &r.usage
	u.count(last, len(r.lastMix.Used) > 0)
	u.recent = append(u.recent[max(len(u.recent)-recentBlocks, 0):], last)
	if u.totals == nil {
		u.totals = map[consensus.Peer]namedUsage{}
	}
	peers := map[string]observe.Sharing{}
	for peer, total := range last.Usage {
		peers[string(peer)] = sharesOf(total.Since(u.recent[0].Usage[peer]))
		u.totals[peer] = namedUsage{total, r.Members.Name(peer)}
	}
	r.Meter.SetSharing(peers)
}

func (u *usage) count(last summing.Report, hasAveraged bool) {
	u.sums = cmp.Or(last.Sums, u.sums)
	switch wasShared := u.isShared(); {
	case last.Division.Shared():
	case last.Solo != "":
		u.alone++
	case last.Division.Obstacle != "" || hasAveraged && !wasShared && !u.isSolo(): // the mix is that of the block before
		u.averaged++
	}
}

// isShared reports whether the last batch was.
func (u *usage) isShared() bool { return u.bits() > 0 }

func (u *usage) isSolo() bool { return len(u.recent) > 0 && u.recent[len(u.recent)-1].Solo != "" }

// sharedAll reports whether the peers have shared batches, and have never averaged their models instead.
func (u *usage) sharedAll() bool { return u.sums.All > 0 && u.averaged == 0 }

func (u *usage) bits() gradient.Bits {
	if len(u.recent) == 0 {
		return 0
	}
	return u.recent[len(u.recent)-1].Bits
}

// SharesBatches reports whether the peer has shared its last batch, or trained it in a solo.
func (r *Reporter) SharesBatches() bool { return r.usage.isShared() || r.usage.isSolo() }

// SumBits returns observe.Progress.SumBits.
func (r *Reporter) SumBits() int { return int(r.usage.bits()) }

func sharesOf(u summing.Usage) observe.Sharing {
	total := max(observe.Number(u.Computing)+observe.Number(u.Waiting)+observe.Number(u.Exchanging), 1)
	return observe.Sharing{
		Portion: observe.Number(u.Batches) / observe.Number(u.Steps), Computing: observe.Number(u.Computing) / total,
		Waiting: observe.Number(u.Waiting) / total, Exchanging: observe.Number(u.Exchanging) / total,
	}
}

// printUsage prints how close the result is to one machine's, and where the time has gone.
func (r *Reporter) printUsage() {
	notice.Summary.Sayf(r.Say, "method", "%s", r.usage.method())
	var lines []string
	for _, total := range r.usage.totals {
		lines = append(lines, fmt.Sprint(total.name, " ", sharesOf(total.Usage)))
	}
	slices.Sort(lines)
	for _, line := range lines[:min(len(lines), maxListed+1)] {
		notice.Summary.Sayf(r.Say, "time", "%s", line)
	}
}

func (u *usage) method() string {
	switch {
	case u.sums.All == 0:
		return "approximate: the peers averaged their models"
	case u.averaged > 0:
		return fmt.Sprintf("approximate: the peers shared %s, and otherwise averaged their models",
			counted(u.sums.All, "step"))
	case u.sums.Rounded > 0:
		return fmt.Sprintf("compressed: %d of %d sums of gradients had as few as %d bits; train.min_bits=32 makes all exact",
			u.sums.Rounded, u.sums.All, u.sums.FewestBits)
	}
	if u.alone > 0 {
		return fmt.Sprintf("exact: the peers summed their gradients in float32 for %s, and otherwise each trained alone",
			counted(u.sums.All, "step"))
	}
	return "exact: the peers summed their gradients in float32"
}
