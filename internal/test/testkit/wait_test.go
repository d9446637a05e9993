package testkit

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps the message of Fatalf instead of failing the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// observe runs wait in virtual time, and returns its duration and its failure.
func observe(t *testing.T, wait func(testing.TB)) (took time.Duration, failure string) {
	r := recorder{TB: t}
	synctest.Test(t, func(*testing.T) {
		began, done := time.Now(), make(chan struct{})
		go func() {
			defer close(done)
			wait(&r)
		}()
		<-done
		took = time.Since(began)
	})
	return took, r.failure
}

func TestEventuallyReturnsOnceTheConditionHolds(t *testing.T) {
	calls := 0
	took, failure := observe(t, func(t testing.TB) {
		Eventually(t, "the third call", func() bool { calls++; return calls == 3 })
	})
	if took != 20*time.Millisecond || failure != "" {
		t.Errorf("took %v and failed with %q", took, failure)
	}
}

func TestRetryTimesOutWithTheLastError(t *testing.T) {
	took, failure := observe(t, func(t testing.TB) {
		Retry(t, "a peer", func() error { return errors.New("no members") })
	})
	want := "timed out after " + Timeout.String() + " waiting for a peer: no members"
	if took.Round(time.Second) != Timeout || failure != want {
		t.Errorf("took %v and failed with %q, want %v and %q", took, failure, Timeout, want)
	}
}
