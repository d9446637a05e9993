package report

// This file reports failed audits, and says at the end how far the result is known to be that of one machine.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/notice"
)

// checks is what has been checked besides the widths of the sums.
type checks struct {
	audit.Record
	excluded      []string // the names of the peers that have failed their audits since the agent's start
	isUnconfirmed bool     // a peer has not confirmed the final model
}

// remedies says where to look for each kind of difference.
var remedies = map[audit.Subject]string{
	audit.Gradient: "check its device and its libraries with starling selftest",
	audit.Loss:     "compare its model files, its settings and its libraries with those of the first host",
	audit.Data:     "compare its data files and its collator with those of the first host",
}

// noteAudits warns once about each excluded peer. All peers do so, and the launcher shows one of their lines.
func (r *Reporter) noteAudits(last summing.Report) {
	c := &r.checks
	c.Record = cmp.Or(last.Record, c.Record)
	for _, peer := range slices.Sorted(maps.Keys(last.Excluded)) {
		name, fault := r.Members.Name(peer), last.Excluded[peer]
		if slices.Contains(c.excluded, name) {
			continue
		}
		c.excluded = append(c.excluded, name)
		text := fmt.Sprintf("%s has failed its audits, so the other peers train its portions: %v; %s",
			name, fault, remedies[fault.Subject])
		r.Meter.Warn(r.Now(), "W137", text)
		notice.Advice.Sayf(r.Say, "audit", "%s (W137)", text)
	}
}

// method returns the summary's verdict. Its first word is that of the gravest reason for which it is not exact.
func (r *Reporter) method() string {
	u, c := &r.usage, &r.checks
	switch {
	case u.sums.All == 0 && u.averaged == 0 && u.alone > 0:
		return "exact: one peer trained each whole batch"
	case u.sums.All == 0:
		return "approximate: the peers averaged their models"
	}
	var verdict string
	var parts []string
	add := func(holds bool, word, text string) {
		if holds {
			verdict = cmp.Or(verdict, word)
			parts = append(parts, text)
		}
	}
	add(c.HasFailed || len(c.excluded) > 0, "suspect", c.failure())
	add(c.IsDoubted && !c.HasFailed, "suspect", "the peers' results differed in the last audits")
	add(u.averaged > 0, "approximate",
		fmt.Sprintf("the peers shared %s, and otherwise averaged their models", counted(u.sums.All, "step")))
	add(r.missed > 0, "approximate", "some samples were missing from their batches")
	add(c.HasBatchNorm, "approximate", "BatchNorm kept statistics of each peer's rows, as under DistributedDataParallel")
	add(u.sums.Rounded > 0, "compressed",
		fmt.Sprintf("%d of %d sums of gradients had as few as %d bits; train.min_bits=32 makes all exact",
			u.sums.Rounded, u.sums.All, u.sums.FewestBits))
	add(c.Unchecked > 0, "unchecked", fmt.Sprintf("no audit could confirm the gradients in %s, because the peers "+
		"have other random numbers or inputs, one has an earlier release, or only one has trained",
		counted(c.Unchecked, "sum")))
	add(c.isUnconfirmed, "unchecked", "not all peers have confirmed the final model")
	add(c.IsDeclared, "declared", "the peers divided rows, which is exact if the loss is a mean or a sum over them, "+
		"as starling run --verify can check")
	add(verdict == "" && u.alone > 0, "exact",
		fmt.Sprintf("the peers summed their gradients in float32 for %s, and otherwise each trained alone",
			counted(u.sums.All, "step")))
	add(verdict == "", "exact", "the peers summed their gradients in float32")
	return fmt.Sprintf("%s: %s (%s)", verdict, strings.Join(parts, "; "), counted(c.Audits, "audit"))
}

func (c *checks) failure() string {
	who := cmp.Or(strings.Join(c.excluded, " and "), "a peer")
	switch s := c.Spoiled; {
	case s == audit.Span{}:
		return who + " failed the audits, but has spoiled no step"
	case s.First == s.Last:
		return fmt.Sprintf("%s failed the audits, and may have spoiled step %d", who, s.First)
	default:
		return fmt.Sprintf("%s failed the audits, and may have spoiled steps %d to %d", who, s.First, s.Last)
	}
}
