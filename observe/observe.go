// Package observe makes a peer observable. It provides the event log, the Prometheus metrics, the state that the status
// command prints, and the HTTP server for the last two.
//
// All of them are derived from event bodies. A driver converts the effects of its machine to bodies with FromEffect,
// and a Meter passes each body to the current window, the metrics and the event log. The libp2p node uses the meter
// with the wall clock, and the simulator with the virtual clock.
package observe

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus"
)

// Level is the amount of detail in an event log.
type Level uint8

// Levels, in increasing detail. Always logs only rare events; Windows adds one line per second (about 400 bytes); Steps
// adds every block, publish and mix.
const (
	Always Level = iota
	Windows
	Steps
)

// ParseLevel parses always, window or step. The empty string means window.
func ParseLevel(name string) (Level, error) {
	switch name {
	case "always":
		return Always, nil
	case "window", "":
		return Windows, nil
	case "step":
		return Steps, nil
	}
	return 0, fmt.Errorf("event level %q is not one of always, window, step", name)
}

// Body is the part of an event that its kind defines; see bodies.go. Bodies marshal to one JSON object.
type Body interface {
	// kind returns the field "ev" of the event.
	kind() string
	// level returns the lowest level at which the body is logged.
	level() Level
}

// Number is a float that marshals to null when it is not finite: JSON has no NaN.
type Number float64

// MarshalJSON writes the shortest decimal, or null.
func (n Number) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(n)) || math.IsInf(float64(n), 0) {
		return []byte("null"), nil
	}
	return json.Marshal(float64(n))
}

// UnmarshalJSON reads null as NaN.
func (n *Number) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		*n = Number(math.NaN())
		return nil
	}
	return json.Unmarshal(text, (*float64)(n))
}

// Seconds converts a duration of the core to seconds, the unit of the log.
func Seconds(d consensus.Duration) Number { return Number(float64(d) / float64(consensus.Second)) }
