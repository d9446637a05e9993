package storm

import (
	"context"
	"errors"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

func TestACampaignStopsWithinASeed(t *testing.T) {
	const last = 100
	for name, try := range map[string]trial{"job": tryJob, "meeting": tryMeeting, "manifest": tryManifest} {
		ctx, cancel := context.WithCancel(t.Context())
		events := 0
		interrupted := func(ctx context.Context, root uint64, _ sim.Observer) (Outcome, error) {
			return try(ctx, root, func(consensus.Time, consensus.Peer, consensus.Event, []consensus.Effect) {
				events++
				if events == last {
					cancel()
				}
			})
		}
		err := campaign(ctx, interrupted, 1, 1, func(Outcome) { t.Errorf("%s: the abandoned seed was reported", name) })
		cancel()
		if !errors.Is(err, context.Canceled) || events != last {
			t.Errorf("%s: error %v after %d events, want cancellation after %d", name, err, events, last)
		}
	}
}

func TestAnExceededBudgetIsAFinding(t *testing.T) {
	for _, limit := range []budget{{instant: 1, total: honestBudget.total}, {instant: honestBudget.instant, total: 100}} {
		r := faultlessRun(t)
		r.watchdog.limit = limit
		r.run()
		if got := violatedRule(r); got != "busy" {
			t.Errorf("budget %+v: violated rule %q, want busy", limit, got)
		}
	}
}
