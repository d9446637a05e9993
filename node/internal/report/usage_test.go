package report

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

func TestTheRowsShowTheLastStepsAndTheSummaryTheWorst(t *testing.T) {
	t.Parallel()
	r := Reporter{Config: Config{
		Meter: observe.NewMeter(observe.MeterConfig{}), Members: members.New("a", nil, time.Minute),
		Say: func(string, ...any) {},
	}}
	total := summing.Usage{Waiting: 1000}
	var sums summing.Sums
	share := func(steps int, bits gradient.Bits) {
		for range steps {
			total.Steps++
			total.Batches += 0.25
			total.Computing += 5
			total.Waiting += 2
			total.Exchanging++
			d := protocol.Division{Portion: protocol.Portion{Of: 4}, Peers: 4}
			sums.Add(bits)
			usage := map[protocol.Peer]summing.Usage{"b": total}
			r.Sharing(summing.Report{Division: d, Bits: bits, Sums: sums, Usage: usage})
		}
	}
	expect := func(method, row string) {
		t.Helper()
		rows, got := []observe.PeerState{{Peer: "b"}}, ""
		if r.Meter.AddSharing(rows); rows[0].Sharing != nil {
			got = rows[0].Sharing.String()
		}
		if !strings.HasPrefix(r.method(), method) || got != row {
			t.Errorf("got %q and %q", r.method(), got)
		}
	}
	const row = "trained 25 % of each batch; 62 % computing, 25 % waiting, 12 % exchanging"
	share(10, gradient.Exact)
	expect("exact", row)
	r.lastMix.Used = make([]protocol.Source, 1) // as the lifecycle reports a shared step
	for _, last := range []summing.Report{{Solo: "a reason"}, {Loads: true}, {Loads: true}} {
		r.Sharing(last)
	}
	expect("exact: the peers summed their gradients in float32 for 10 steps, and otherwise each trained alone", "")
	share(2, 8)
	share(1, gradient.Exact)
	expect("compressed: 2 of 13 sums of gradients had as few as 8 bits", row)
	r.Sharing(summing.Report{Division: protocol.Division{Obstacle: "a reason"}})
	expect("approximate: the peers shared 13 steps", "")
}

func TestTheMethodCoversTheStepsBeforeARestart(t *testing.T) {
	t.Parallel()
	for want, history := range map[string]worker.Methods{
		"exact: the peers summed their gradients in float32": {Sums: 9, FewestBits: 32},
		"exact: one peer trained each whole batch":           {Alone: 9},
		"compressed: 4 of 9 sums":                            {Sums: 9, Rounded: 4, FewestBits: 8},
		"approximate: the peers shared 5 steps":              {Sums: 5, Averaged: 4, FewestBits: 32},
	} {
		r := Reporter{usage: usage{sums: summing.Sums{All: 1, FewestBits: gradient.Exact}}} // since the agent's start
		r.usage.adopt(history)
		r.usage.adopt(worker.Methods{}) // a block without a report
		if got := r.method(); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: got %q, want %q", history, got, want)
		}
	}
}
