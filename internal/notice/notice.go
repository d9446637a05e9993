// Package notice marks the console lines that an agent also reports to its launcher.
//
// The parts of an agent print through a function like fmt.Printf. They pass a Notice as its only argument, so the
// console gets an ordinary line, and a printer from Tap also gets the fields.
package notice

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// A Kind says what a notice reports.
type Kind string

// The kinds of trouble.
const (
	Warning  Kind = "warning"  // about one peer
	Advice   Kind = "advice"   // about the script or the settings, which all peers have in common
	Refusal  Kind = "refusal"  // of another peer or of a trainer
	Crash    Kind = "crash"    // of a script or an agent that starts again
	Rollback Kind = "rollback" // of steps that have diverged
	Storage  Kind = "storage"  // a checkpoint has failed, or will
)

// The other kinds.
const (
	News     Kind = "news"     // all peers report it alike
	Takeover Kind = "takeover" // this peer has become the speaker
	Summary  Kind = "summary"  // a line about the whole run, at its end
	Own      Kind = "own"      // a line that only this peer reports; one about the peer itself names it
	OwnEnd   Kind = "own_end"  // a line about this peer at its end, for the summary of the run
)

// A Notice is one event of an agent.
type Notice struct {
	Kind  Kind   `json:"kind"`
	Label string `json:"label,omitempty"` // the first column of its line
	Text  string `json:"text"`
	// Cause is the error of a script. The line omits it, because the script has printed it.
	Cause string `json:"cause,omitempty"`
	// Term orders the takeovers of different peers. The line omits it.
	Term uint32 `json:"term,omitempty"`
}

// String returns the console line.
func (n Notice) String() string {
	if n.Label == "" {
		return n.Text
	}
	return fmt.Sprintf("%-10s %s", n.Label, n.Text)
}

// A Printer prints one line.
type Printer = func(format string, args ...any)

// Say prints a notice.
func (n Notice) Say(say Printer) { say("%s", n) }

// Sayf prints a notice of this kind.
func (k Kind) Sayf(say Printer, label, format string, args ...any) {
	Notice{Kind: k, Label: label, Text: fmt.Sprintf(format, args...)}.Say(say)
}

// Tap returns a printer that also passes each notice to report.
func Tap(say Printer, report func(Notice)) Printer {
	return func(format string, args ...any) {
		say(format, args...)
		for _, arg := range args {
			if n, ok := arg.(Notice); ok {
				report(n)
			}
		}
	}
}

// CauseIn returns the line of a failed program's output that names its error. That is the last exception, other than
// the one with which torchrun and accelerate report a failed child, or else the last line.
func CauseIn(output string) string {
	var exception, last string
	for line := range strings.FieldsFuncSeq(output, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line != "" {
			last = line
		}
		if exceptionLine.MatchString(line) && !failedChild.MatchString(line) {
			exception = line
		}
	}
	return cmp.Or(exception, last)
}

var (
	exceptionLine = regexp.MustCompile(`^(\[rank\d+\]: )?[\w.]*(Error|Exception)(:|$)`)
	failedChild   = regexp.MustCompile(`ChildFailedError|CalledProcessError`)
)
