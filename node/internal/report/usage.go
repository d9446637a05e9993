package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// usage follows the sums of shared steps, and where their time goes.
type usage struct {
	recent []summing.Report // of the last blocks
	totals map[consensus.Peer]namedUsage

	// These count from the agent's start, unless a script reports the history of its state.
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
	r.noteAudits(last)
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
	switch {
	case last.Division.Shared() || last.Loads:
	case last.Solo != "":
		u.alone++
	case last.Division.Obstacle != "" || hasAveraged && !u.followsScript(): // the mix is that of the block before
		u.averaged++
	}
}

// adopt replaces the counts by those of a script, if it has reported any.
func (u *usage) adopt(m worker.Methods) {
	if m != (worker.Methods{}) {
		u.sums = summing.Sums{All: m.Sums, Rounded: m.Rounded, FewestBits: gradient.AtLeast(m.FewestBits)}
		u.alone = m.Alone
		u.averaged = m.Averaged
	}
}

// last returns the report of the last block, or the zero one.
func (u *usage) last() (last summing.Report) {
	if len(u.recent) > 0 {
		last = u.recent[len(u.recent)-1]
	}
	return last
}

// followsScript reports whether the last block has led to the model of one machine, without an average.
func (u *usage) followsScript() bool {
	last := u.last()
	return last.Bits > 0 || last.Solo != "" || last.Loads
}

// sharedAll reports whether the peers have shared batches, and have never averaged their models instead.
func (u *usage) sharedAll() bool { return u.sums.All > 0 && u.averaged == 0 }

// SharesBatches reports whether the peer has shared its last batch, or trained it in a solo.
func (r *Reporter) SharesBatches() bool { return r.usage.followsScript() }

// ScriptedSteps returns the steps on the script's own batches that have led to its state, or 0 if any other has.
func (r *Reporter) ScriptedSteps() uint64 {
	if r.usage.averaged > 0 {
		return 0
	}
	return uint64(max(r.usage.sums.All+r.usage.alone, 0))
}

// IsSolo returns observe.Progress.Solo.
func (r *Reporter) IsSolo() bool { return r.usage.last().Solo != "" }

// SumBits returns observe.Progress.SumBits.
func (r *Reporter) SumBits() int { return int(r.usage.last().Bits) }

func sharesOf(u summing.Usage) observe.Sharing {
	total := max(observe.Number(u.Computing)+observe.Number(u.Waiting)+observe.Number(u.Exchanging), 1)
	return observe.Sharing{
		Portion: observe.Number(u.Batches) / observe.Number(u.Steps), Computing: observe.Number(u.Computing) / total,
		Waiting: observe.Number(u.Waiting) / total, Exchanging: observe.Number(u.Exchanging) / total,
	}
}

// printUsage prints how close the result is to one machine's, and where the time has gone.
func (r *Reporter) printUsage() {
	notice.Summary.Sayf(r.Say, "method", "%s", r.method())
	var lines []string
	for _, total := range r.usage.totals {
		lines = append(lines, fmt.Sprint(total.name, " ", sharesOf(total.Usage)))
	}
	slices.Sort(lines)
	for _, line := range lines[:min(len(lines), maxListed+1)] {
		notice.Summary.Sayf(r.Say, "time", "%s", line)
	}
}
