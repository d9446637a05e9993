// Package property runs property tests with a fixed seed, so that a commit passes or fails every time. Only tests
// import it.
//
// To search further, pass -rapid.seed=0, which draws a seed, and a large -rapid.checks.
package property

import (
	"flag"
	"testing"

	"pgregory.net/rapid"
)

const seedFlag = "rapid.seed"

// The test binary parses its command line later, which overrides this value.
func init() {
	if err := flag.Set(seedFlag, "7"); err != nil {
		panic(err)
	}
}

// Check is [rapid.Check] with a fixed seed, which it logs.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	t.Logf("-%s=%s", seedFlag, flag.Lookup(seedFlag).Value)
	rapid.Check(t, property)
}
