package script

// This file decides whether a failed script is worth another start, and which of its failures the user sees.

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/subprocess"
)

// minNewSteps is the number of new steps with which a start counts as progress. One is not enough: the other peers move
// the run on, so a script that always runs out of memory in its second step begins each start with a new one.
const minNewSteps = 3

// progress counts the steps of the run that a script reaches for the first time. It is safe for concurrent use.
type progress struct {
	mu       sync.Mutex
	furthest float64 // position in the run
	newSteps int     // since the last call of wasMade
	hasTotal bool    // the script has declared where its steps end
}

// note records that a number of steps has taken the script to a position. total is 0 if it is unknown.
func (p *progress) note(position float64, steps int, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasTotal = total > 0
	if position > p.furthest {
		p.newSteps += min(steps, int(math.Ceil(position-p.furthest)))
		p.furthest = position
	}
}

// wasMade reports whether the script has made progress since the last call, in a start of a given length. A script
// without a total may begin its loop anew and fail at the same place for ever, so its short starts never count.
func (p *progress) wasMade(length time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	made := p.newSteps >= minNewSteps && (p.hasTotal || length > maxBackoff)
	p.newSteps = 0
	return made
}

// reset prepares for another run, whose positions begin at zero.
func (p *progress) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.furthest, p.newSteps = 0, 0
}

// A failure is the end of one start of a script.
type failure struct {
	err    error
	stderr string // the end of its standard error
}

// explain returns the error of a script that has failed for good, given its failures since its last progress. The
// error ends with the output of the first, because the later ones may be its consequences.
func explain(command string, failures []failure) error {
	first, last := failures[0], failures[len(failures)-1]
	var later string
	if cause := last.cause(); cause != first.cause() {
		later = fmt.Sprintf(" (the last restart has failed differently: %s)", cmp.Or(cause, last.err.Error()))
	}
	return fmt.Errorf("%w: %s: %w%s%s", ErrFailed, command, first.err, later, first.details())
}

// cause returns why the script has failed. The last output of a killed one has nothing to do with its end.
func (f failure) cause() string {
	if subprocess.Killed(f.err) {
		return "it was killed, by a user or for lack of memory"
	}
	return notice.CauseIn(f.stderr)
}

// details returns the suffix of an error message, or "". Its cause is in a line of its own; see notice.CauseIn.
func (f failure) details() string {
	const most = 8
	if subprocess.Killed(f.err) {
		return "\n  " + f.cause()
	}
	lines := subprocess.LastLines(f.stderr, most)
	if lines == "" {
		return ""
	}
	return "; its last lines:\n  " + strings.ReplaceAll(lines, "\n", "\n  ")
}
