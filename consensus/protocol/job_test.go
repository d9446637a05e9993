package protocol

import (
	"fmt"
	"testing"
)

func TestLinesOfARunWithAClock(t *testing.T) {
	for want, value := range map[string]fmt.Stringer{
		"holding ready=2 needed=4 missing=a,b":                  Holding{Ready: 2, Needed: 4, Missing: []Peer{"a", "b"}},
		"discrepancy peer=a what=total own=5 theirs=6 on=true":  Discrepancy{"a", OtherTotal, 5, 6, true},
		"fetch-buffers from=a,b final=true":                     FetchBuffers{From: []Peer{"a", "b"}, Final: true},
		"agreed source=a complete=true":                         Agreed{Source: "a", Complete: true},
		"train steps=1 params=[] position=7.5 advance=3 gain=2": Train{Steps: 1, Clock: Clock{7.5, 3, 2}},
	} {
		if got := value.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A replay needs what a trainer reports about its schedule, and which neighbours have a clock.
func TestEventsOfARunWithAClockAreReadBack(t *testing.T) {
	for _, text := range []string{
		"buffers-fetched partly=true",
		"buffers-fetched failed=true",
		"joined peer=a no-clock=true",
		"trained block=1 steps=1 follows=true max-gain=2 samples=9 key=7 parts=9 missing=ff01 pass=3 params=[1]",
		"trained block=1 steps=1 stability=2 limited=true params=[1]",
		"received from=a progress stage=2 samples=9 key=7 parts=9 missing=ff01",
		"received from=a progress stage=2 samples=9 parts=9 missing=",
		"trained block=1 steps=2 follows=true total=100 rate=0.5 stride=4 params=[1]",
	} {
		ev, err := ParseEvent(text)
		if err != nil {
			t.Fatal(err)
		}
		if ev.String() != text {
			t.Errorf("%q reads as %q", text, ev)
		}
	}
}
