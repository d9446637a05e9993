package storm

import (
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

// Each regression manifest once violated an invariant.
func TestRegressions(t *testing.T) {
	testkit.Numerical(t)
	paths, err := filepath.Glob("../regressions/*.yaml")
	if err != nil || len(paths) < 3 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			files, err := settings.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			l, err := testnet.Load(settings.Sources{Files: files})
			if err != nil {
				t.Fatal(err)
			}
			plans, err := l.Plans()
			if err != nil {
				t.Fatal(err)
			}
			for _, plan := range plans {
				if r, err := Run(plan, nil); err != nil || r.Findings != nil {
					t.Errorf("%s: %v %v", plan.Label, r.Findings, err)
				}
			}
		})
	}
}

// Runs the first few of the seeds that `starling testnet storm --recipes` covers.
func TestStorms(t *testing.T) {
	t.Parallel()
	seeds := testkit.Scale[uint64](8, 20)
	if testing.Short() || testkit.Race { // each of them runs in one goroutine
		seeds = 5
	}
	err := Campaign(t.Context(), 1, seeds, func(o Outcome) {
		if o.Findings != nil {
			t.Errorf("seed %d: %v\nrepeat: starling testnet storm --recipes --first %d --seeds 1", o.Seed, o.Findings, o.Seed)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Two neighbours flood each other under recipe coded, which answers their junk with estimates.
func TestTwoFloodsDoNotMultiply(t *testing.T) {
	testkit.Numerical(t)
	o, err := Try(1242)
	if err != nil || o.Findings != nil || o.Recipe != "coded" {
		t.Errorf("recipe %s: findings %v, error %v", o.Recipe, o.Findings, err)
	}
}
