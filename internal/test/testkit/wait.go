// Package testkit holds what the tests of several packages share. Only tests import it.
package testkit

import (
	"errors"
	"testing"
	"time"
)

// Timeout is how long a test waits for something that must happen. It only ends a test that hangs, so it is far longer
// than any wait on a busy machine.
const Timeout = slowdown * time.Minute

// Eventually calls met every 10 ms until it returns true. After [Timeout] it fails the test.
func Eventually(t testing.TB, what string, met func() bool) {
	t.Helper()
	poll(t, what, 10*time.Millisecond, func() error {
		if !met() {
			return errNotMet
		}
		return nil
	})
}

var errNotMet = errors.New("the condition is still false")

// Retry is [Eventually] for a check that is expensive, such as a request, or that can say what is wrong. It calls check
// every 100 ms until it returns nil, and reports the last error.
func Retry(t testing.TB, what string, check func() error) {
	t.Helper()
	poll(t, what, 100*time.Millisecond, check)
}

func poll(t testing.TB, what string, interval time.Duration, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); ; time.Sleep(interval) {
		late := time.Now().After(deadline) // read first, so that a stalled process checks once more
		err := check()
		if err == nil {
			return
		}
		if late {
			t.Fatalf("timed out after %v waiting for %s: %v", Timeout, what, err)
		}
	}
}
