package consensus

import (
	"flag"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// TestMain gives the property tests few draws; -rapid.seed=0 -rapid.checks=1000 searches further.
func TestMain(m *testing.M) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	checks := "4"
	if testing.Short() || testkit.Race {
		checks = "2"
	}
	for name, value := range map[string]string{"rapid.checks": checks, "rapid.nofailfile": "true"} {
		if !given[name] {
			if err := flag.Set(name, value); err != nil {
				panic(err)
			}
		}
	}
	testkit.RunWithBallast(m)
}
