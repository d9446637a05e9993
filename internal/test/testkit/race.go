//go:build race

package testkit

// Race reports whether the race detector is on.
const Race = true

// slowdown lengthens timeouts, because instrumented tests that overlap take several times as long.
const slowdown = 4
