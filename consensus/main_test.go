package consensus

import (
	"flag"
	"os"
	"testing"
)

// TestMain gives the property tests a fixed seed and few draws; -rapid.seed=0 -rapid.checks=1000 searches further.
// Under the race detector they draw fewer, since the core has no goroutines.
func TestMain(m *testing.M) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	checks := "8"
	if raceEnabled {
		checks = "2"
	}
	for name, value := range map[string]string{"rapid.checks": checks, "rapid.nofailfile": "true", "rapid.seed": "7"} {
		if !given[name] {
			if err := flag.Set(name, value); err != nil {
				panic(err)
			}
		}
	}
	os.Exit(m.Run())
}

// skipUnderRace skips a long numerical test, which the race detector would slow to minutes.
func skipUnderRace(t *testing.T) {
	t.Helper()
	if raceEnabled {
		t.Skip("numbers are measured without the race detector")
	}
}
