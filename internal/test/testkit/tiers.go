package testkit

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// TierVariable names the environment variable that adds a tier of tests to the default one. scripts/tier.sh sets it and
// runs the tests of that tier. It finds them by their text, so a test function must call the mark of its tier itself.
const TierVariable = "TEST_TIER"

// Process marks a test that .ci/run adds to the default tier: one that runs agents or processes for seconds of real
// time, or that needs a program other than Go.
func Process(t testing.TB) {
	t.Helper()
	skipOutside(t, "process")
}

// Long marks a test in real time that only make release-check runs, such as one with a large model.
func Long(t testing.TB) {
	t.Helper()
	skipOutside(t, "long")
}

// Processors marks a test that compiles for other processors. Only make release-check runs it.
func Processors(t testing.TB) {
	t.Helper()
	skipOutside(t, "processors")
}

// Study marks a deterministic comparison or measurement that only make release-check runs. It runs in parallel with
// other tests.
func Study(t *testing.T) {
	t.Helper()
	skipOutside(t, "study")
	t.Parallel()
}

// Scale returns all in the tier of [Study], and otherwise few. An invariant uses it for its seeds or cases.
func Scale[T any](few, all T) T {
	if inTier("study") {
		return all
	}
	return few
}

func inTier(tier string) bool { return os.Getenv(TierVariable) == tier }

func skipOutside(t testing.TB, tier string) {
	t.Helper()
	if !inTier(tier) {
		t.Skipf("runs with scripts/tier.sh %s", tier)
	}
}

// Slow skips a test under -short, which make quick and the race tests of .ci/run pass.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// Numerical marks a long deterministic computation, and runs it in parallel with other tests. It is skipped under
// -short, and under the race detector, which would take ten times as long and has nothing to find in it.
func Numerical(t *testing.T) {
	t.Helper()
	if Slow(t); Race {
		t.Skip("has no concurrency of its own: run it without -race")
	}
	t.Parallel()
}

// Overlap lets at least n parallel tests run at a time, unless -parallel is given. The default is the number of cores,
// which leaves them idle if the tests mostly wait. Call it from TestMain.
//
// It does nothing under the race detector. Instrumented agents keep the cores busy even while a test waits, so more
// tests at once would each last longer and use more processor time in all.
func Overlap(n int) {
	if Race {
		return
	}
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))) // the value is valid
	}
}

// RunWithBallast runs the tests of a package that simulates. Their heap is so small that the garbage collector would
// start hundreds of times a second and take a third of the time. Memory that is never touched makes it start less
// often, whereas a higher GOGC would multiply the memory of the few large tests.
func RunWithBallast(m *testing.M) {
	ballast := make([]byte, 64<<20)
	m.Run()
	runtime.KeepAlive(ballast)
}
