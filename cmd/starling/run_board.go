package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
	"unicode"

	"golang.org/x/term"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/observe"
)

// progressEvery is the time between two lines of progress if the output is not a terminal.
const progressEvery = 10 * time.Second

// A runBoard prints the messages of starling run. On a terminal it keeps a table of the peers below them. Elsewhere it
// prints each change of a peer's state.
type runBoard struct {
	mu       sync.Mutex
	out      io.Writer
	terminal bool
	views    []launcher.View
	drawn    int               // the lines of the table on the terminal
	states   map[string]string // as last printed, by peer
	printed  time.Time         // of the last line of progress
}

func newRunBoard(out io.Writer) *runBoard {
	return &runBoard{out: out, terminal: isTerminal(out) && os.Getenv("TERM") != "dumb", states: map[string]string{}}
}

func (b *runBoard) say(label, format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.print(label, fmt.Sprintf(format, args...))
}

// prompt holds back all other output during a login.
func (b *runBoard) prompt(destination string, login func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.print("login", destination)
	login()
}

// print leaves the table erased until the next call of show.
func (b *runBoard) print(label, text string) {
	fmt.Fprintf(b.out, "%s%-10s %s\n", b.erase(), printable(label), printable(text))
}

func (b *runBoard) erase() (codes string) {
	if b.drawn > 0 {
		codes, b.drawn = fmt.Sprintf("\x1b[%dA%s", b.drawn, eraseBar), 0
	}
	return codes
}

var escapeSequence = regexp.MustCompile("\x1b\\[[0-?]*[ -/]*[@-~]")

// printable removes what a terminal would take for commands from the text of another machine.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, escapeSequence.ReplaceAllString(text, ""))
}

func (b *runBoard) show(views []launcher.View) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.views = views
	for _, v := range views {
		name, state := v.Peer.Name, string(v.Activity())
		if !v.Seen || state == b.states[name] {
			continue
		}
		switch b.states[name] = state; {
		case v.Err != nil:
			b.print(name, fmt.Sprintf("unreachable: %v", v.Err))
		case v.Phase == host.Failed:
			b.print(name, "failed; its output is in "+launcher.StateDir+"/logs/"+name+".log")
		case !b.terminal && v.Phase != host.Finished:
			b.print(name, state)
		}
	}
	progress := runProgress(views)
	switch {
	case b.terminal:
		b.draw(append([]string{""}, append(peerTable(views), progress)...))
	case progress != "" && time.Since(b.printed) >= progressEvery:
		b.printed = time.Now()
		fmt.Fprintln(b.out, progress)
	}
}

// draw replaces the table. It keeps the last lines that fit, since the cursor cannot return above the screen.
func (b *runBoard) draw(lines []string) {
	width, height, err := term.GetSize(int(b.out.(*os.File).Fd()))
	if err != nil || width == 0 {
		width, height = 80, 24
	}
	lines = lines[max(0, len(lines)-max(1, height-1)):]
	text := b.erase()
	for _, line := range lines {
		text += clip(line, width-1) + "\n"
	}
	b.drawn = len(lines)
	fmt.Fprint(b.out, text)
}

// end removes the table, and names the peers that have finished.
func (b *runBoard) end(views []launcher.View) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fmt.Fprint(b.out, b.erase())
	var names []string
	for _, v := range views {
		if v.Complete() {
			names = append(names, v.Peer.Name)
		}
	}
	if len(names) > 0 {
		b.print("finished", strings.Join(names, ", "))
	}
}

// answering returns a peer whose agent serves the dashboard.
func (b *runBoard) answering() (launcher.Peer, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, v := range b.views {
		if v.State != nil {
			return v.Peer, true
		}
	}
	return launcher.Peer{}, false
}

func peerTable(views []launcher.View) []string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "PEER\tSTATE\tSTEP TIME\tLOSS\tCONNECTIONS")
	for _, v := range views {
		state, figures := string(v.Activity()), "\t\t"
		if v.Phase == host.Absent && v.Err == nil && !v.Seen {
			state = "connecting"
		}
		if s := v.State; s != nil {
			neighbours := 0
			for _, p := range s.Peers {
				if p.Neighbour {
					neighbours++
				}
			}
			figures = fmt.Sprintf("%s\t%s\t%d", stepTime(s.StepTime), figure("%.4g", s.Loss), neighbours)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", v.Peer.Name, printable(state), figures)
	}
	_ = table.Flush() // it writes to memory
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}

func stepTime(seconds observe.Number) string {
	switch {
	case !(seconds > 0):
		return "-"
	case seconds < 1:
		return figure("%.1f ms", 1000*seconds)
	}
	return figure("%.1f s", seconds)
}

func figure(format string, n observe.Number) string {
	if math.IsNaN(float64(n)) {
		return "-"
	}
	return fmt.Sprintf(format, float64(n))
}

// runProgress returns the line of the peer that is furthest, or "" before the first step. A standby that is
// the last to report its progress does not show that of the run.
func runProgress(views []launcher.View) string {
	var furthest observe.Progress
	var loss observe.Number
	for _, v := range views {
		if s := v.State; s != nil && s.Step > 0 {
			if p := *cmp.Or(s.Progress, &observe.Progress{Step: s.Step}); p.Step > furthest.Step {
				furthest, loss = p, s.Loss
			}
		}
	}
	hasEnded := func(v launcher.View) bool { return v.Evaluates() || v.Complete() }
	if isStandby := furthest.Solo && slices.ContainsFunc(views, hasEnded); furthest.Step == 0 || isStandby {
		return ""
	}
	return fmt.Sprintf("%-10s %s   loss %s%s", "progress", furthest.Position(), figure("%.4g", loss), furthest.Pace())
}
