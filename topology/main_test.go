package topology_test

import (
	"flag"
	"testing"
)

// TestMain gives the property tests a fixed seed, which they print when they fail; -rapid.seed=0 draws another.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.seed", "7"); err != nil {
		panic(err)
	}
	m.Run() // parses the command line, which overrides the seed
}
