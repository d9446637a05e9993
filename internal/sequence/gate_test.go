//go:build linux || darwin

package sequence

import (
	"math"
	"os"
	"strings"
	"testing"
)

type script struct{ completed bool }

func (s *script) Completed() bool { return s.completed }
func (s *script) HandOver() bool  { return true }
func (s *script) Abandon()        {}

func TestWhichTrainingAProcessBelongsTo(t *testing.T) {
	t.Parallel()
	// A word is the argument of a process, with a variable after a slash. ! marks a process that fails, & one that still
	// runs, and | a restart of the command.
	for processes, want := range map[string]string{
		"a b b":              "attach, advance, advance",
		"a b! b c":           "attach, advance, attach, advance",
		"a! b":               "attach, advance",
		"a& b":               "attach, refuse",
		"a! | b":             "attach, attach",
		"a b! | a b c":       "attach, advance, skip, attach, advance",
		"a b! | a edited":    "attach, advance, skip, attach",
		"a b! | b c":         "attach, advance, attach, advance",
		"a b! | edited":      "attach, advance, refuse",
		"a/1 a/2! | a/2":     "attach, advance, attach",
		"a/1 a/2! | a/3 a/4": "attach, advance, skip, attach",
	} {
		g, s := &Gate{}, &script{}
		g.Starting(s)
		var got []string
		for i, word := range strings.Fields(processes) {
			if word == "|" {
				g.Starting(s)
				continue
			}
			argument, variable, _ := strings.Cut(strings.TrimRight(word, "!&"), "/")
			r := request{PID: math.MaxInt32 - i, Arguments: []string{argument}, Variables: []string{"FOLD=" + variable}}
			if strings.HasSuffix(word, "&") {
				r.PID = os.Getpid()
			}
			if v, err := g.decide(r); err != nil {
				got = append(got, "refuse")
			} else {
				got = append(got, map[verdict]string{attach: "attach", skip: "skip", advance: "advance"}[v])
			}
			s.completed = !strings.ContainsAny(word, "!&")
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %s, want %s", processes, got, want)
		}
	}
}
