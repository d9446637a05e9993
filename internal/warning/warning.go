// Package warning is the table of Starling's warnings. The dashboard shows its entries, and make generate writes
// docs/reference/WARNINGS.md from them.
package warning

import "slices"

// Entry explains one warning.
type Entry struct {
	// Key identifies the warning: its number, such as W103, or else a fixed part of its text.
	Key string
	// Cause and Next are whole sentences. Members publish only the numbers of their warnings, so the two must be
	// enough by themselves.
	Cause, Next string
}

// Numbered returns the warnings that have a number, in its order. Numbers below 100 concern a configuration, and the
// others a running agent. A number keeps its meaning in later versions.
func Numbered() []Entry { return slices.Concat(configuration, running) }

// Find returns the warning of a running agent with a number such as W103.
func Find(number string) (Entry, bool) {
	if i := slices.IndexFunc(running, func(e Entry) bool { return e.Key == number }); i >= 0 {
		return running[i], true
	}
	return Entry{}, false
}
