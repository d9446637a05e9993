package launcher

// This file selects the lines of the peers' output that the launcher prints.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// labelWidth is the width of the label with which an agent begins a line, with the spaces after it.
const labelWidth = 11

// keptLines is the length of View.LastLines.
const keptLines = 4

var (
	// restartLine matches the line with which an agent starts a failed script again.
	restartLine = regexp.MustCompile(`^trainer    (.*; it starts again in \S+)$`)
	// troubleLines match the lines that report a problem. The group of each is the text without its label.
	troubleLines = []*regexp.Regexp{
		restartLine,
		regexp.MustCompile(`^(?:warning   |storage   |memory    ) (.*)`),
		regexp.MustCompile(`^(?:step \d+|\w+) +(.* \(W\d{3}\))$`),
		regexp.MustCompile(`^((?:checkpoint failed:|checkpoint none at|events +are lost:) .*)`),
		regexp.MustCompile(`^(step \d+: .*rolling back.*)`),
		regexp.MustCompile(`(this loop took no training step .*)`), // from the Python package
	}
	// detail matches what varies between two reports of one problem: figures, paths, and what follows the statement.
	detail = regexp.MustCompile(` \d\S*[^\s;]| \d| /\S*|;.*| \(.*`)
)

// trouble returns the problem that a line reports, or "".
func trouble(line string) string {
	for _, pattern := range troubleLines {
		if match := pattern.FindStringSubmatch(line); match != nil {
			return match[1]
		}
	}
	return ""
}

// print shows the output of the first running peer, and the problems of every peer.
func (w *watcher) print(status host.Status) {
	shown := w.view == w.views[max(0, slices.IndexFunc(w.views, func(v *View) bool {
		return !v.Seen || v.Phase == host.Running || v.Phase == host.Finished
	}))]
	for _, line := range w.printed.add(status.Printed) {
		if last := w.view.LastLines; strings.TrimSpace(line) != "" {
			w.view.LastLines = slices.Concat(last[max(len(last)+1-keptLines, 0):], []string{line})
		}
		if shown && status.Phase != host.Failed {
			w.Say(w.view.Peer.Name, "| %s", line)
		}
	}
	for _, line := range w.output.add(status.Output) {
		switch line[:min(len(line), labelWidth)] {
		case "result     ":
			w.view.summary = []string{line}
		case "samples    ", "held back  ":
			w.view.summary = append(w.view.summary, line)
		case "speaker    ":
			w.sayLabelled(line)
		case "batches    ", "limit      ", "decision   ":
			if shown {
				w.sayLabelled(line)
			}
		}
		w.printTrouble(line)
	}
	// A peer whose disk is full cannot write its output.
	if status.State != nil {
		w.warn(w.view.Peer.Name, trouble(status.State.Warning))
	}
	if status.DiskFull {
		w.warn(w.view.Peer.Name, "its disk is full, so it cannot save checkpoints or output: "+host.DiskAdvice)
	}
}

// sayLabelled prints a line of an agent under its own label.
func (f *follower) sayLabelled(line string) {
	f.Say(strings.TrimSpace(line[:labelWidth]), "%s", line[labelWidth:])
}

// printTrouble prints a line of the peer's output if it reports a new problem, or continues such a report.
func (w *watcher) printTrouble(line string) {
	if restartLine.MatchString(line) {
		w.view.restarts++
	}
	switch {
	case w.inWarning && strings.HasPrefix(line, strings.Repeat(" ", labelWidth)):
		w.Say("", "%s", strings.TrimSpace(line))
	case strings.HasPrefix(line, "warning "): // these tend to be about the run, and all peers print them
		w.inWarning = w.warn("", trouble(line))
	default:
		w.inWarning = w.warn(w.view.Peer.Name, trouble(line))
	}
}

// warn prints a problem, unless it is empty or was printed for the same subject. It reports whether it has printed.
func (w *watcher) warn(subject, text string) bool {
	key := subject + ": " + detail.ReplaceAllString(text, "")
	if text == "" || w.warnings[key] {
		return false
	}
	w.warnings[key] = true
	w.Say("warning", "%s: %s", w.view.Peer.Name, text)
	return true
}
