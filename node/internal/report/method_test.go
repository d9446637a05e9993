package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/observe"
)

func TestOnlyAFullyCheckedRunIsExact(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]checks{
		"exact: the peers summed their gradients in float32 (3 audits)": {Record: audit.Record{Audits: 3}},

		"suspect: the peers' results differed": {Record: audit.Record{IsDoubted: true}},
		"suspect: a peer failed the audits":    {Record: audit.Record{HasFailed: true, HasBatchNorm: true}},
		"approximate: BatchNorm":               {Record: audit.Record{HasBatchNorm: true, IsDeclared: true}},
		"unchecked: no audit could confirm":    {Record: audit.Record{Unchecked: 2}},
		"unchecked: not all peers":             {isUnconfirmed: true},
		"declared: the peers divided rows":     {Record: audit.Record{IsDeclared: true}},
	} {
		r := Reporter{usage: usage{sums: summing.Sums{All: 9, FewestBits: gradient.Exact}}, checks: c}
		if got := r.method(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if r.missed = 1; !strings.Contains(r.method(), "missing") || strings.HasPrefix(r.method(), "exact") {
			t.Errorf("with missing samples: got %q", r.method())
		}
	}
}

func TestAFailedAuditGivesOneLineAndNamesTheSteps(t *testing.T) {
	t.Parallel()
	var lines []string
	r := Reporter{Config: Config{
		Meter: observe.NewMeter(observe.MeterConfig{}), Members: members.New("a", nil, time.Minute),
		Now: func() protocol.Time { return 0 },
		Say: func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) },
	}}
	for range 3 {
		r.Sharing(summing.Report{
			Sums:     summing.Sums{All: 9, FewestBits: gradient.Exact},
			Record:   audit.Record{Audits: 4, HasFailed: true, Spoiled: audit.Span{First: 3, Last: 7}},
			Excluded: map[protocol.Peer]audit.Finding{"b": {Outcome: audit.Differs, Distance: 0.25}},
		})
	}
	if len(lines) != 1 || !strings.Contains(lines[0], "b has failed") || !strings.Contains(lines[0], "differs by 25 %") {
		t.Errorf("got %q", lines)
	}
	if got := r.method(); got != "suspect: b failed the audits, and may have spoiled steps 3 to 7 (4 audits)" {
		t.Errorf("got %q", got)
	}
	if warning := r.Meter.State(0).Warning; !strings.HasPrefix(warning, "b has failed") {
		t.Errorf("the dashboard has %q", warning)
	}
}
