package launcher

// This file tells the user what a delivery has done, and remembers what it has left on the hosts.

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/checkpoint"
)

// reportFile lists every path of the last delivery that a line of the terminal abridges.
const reportFile = "delivered.txt"

// fates has the line for each fate. BACKUPS stands for the folder of the replaced files.
var fates = []struct {
	fate        delivery.Fate
	label, text string
}{
	{delivery.Replaced, "note", "the files that were replaced are in BACKUPS"},
	{delivery.Deleted, "note", "the files that the script has deleted are in BACKUPS"},
	{delivery.Earlier, "note", "the files from before a restart, or of a peer that has left, are"},
	{delivery.Doubtful, "warning", "files that only a peer with a full disk has written may be incomplete, and are"},
	{delivery.Untrained, "warning", "a start without any training replaces no result, so its files are"},
	{delivery.ReplacedUnseen, "warning", "ignored files that the script could not read were replaced, and are in BACKUPS"},
	{delivery.Stale, "warning", "ignored files from before this run stay among its results"},
	{delivery.Undeleted, "warning", "files stay that the script has deleted, because they differ here"},
	{delivery.Edited, "warning", "files have changed here during the run, so the script's are"},
	{
		delivery.Unseen, "warning", "ignored files stay as they are, because the script could not read them (a line !NAME " +
			"in " + project.IgnoreFile + " copies one); the script's are",
	},
	{delivery.Blocked, "warning", "a link or another file is in the way here, so the script's files are"},
	{delivery.Refused, "warning", "invalid names, and links that leave the project or replace a file, stay on the host"},
}

func (l *Launcher) reportFiles(j *delivery.Journal) {
	report := j.Report
	if stored := report.Paths[delivery.Stored]; len(stored) > 0 {
		text := fmt.Sprintf("%s (%s), from %s", abridge(tops(stored)), checkpoint.Size(report.Bytes), abridge(report.Peers))
		if j.IsInterim {
			text += ", from before the end of the run"
		}
		l.Say("files", "%s", text)
	}
	if superseded := report.Paths[delivery.Superseded]; len(superseded) > 0 {
		l.Say("note", "the outdated files from before the end of the run are in %s: %s", delivery.BackupDir,
			abridge(tops(superseded)))
	}
	var whole strings.Builder
	isAbridged := len(report.Left) > maxNamed
	for n, item := range report.Left {
		label, text := describeLeft(item)
		fmt.Fprintln(&whole, text)
		if n < maxNamed {
			l.Say(label, "%s", text)
		}
	}
	for _, line := range fates {
		if paths := report.Paths[line.fate]; len(paths) > 0 {
			text := strings.Replace(line.text, "BACKUPS", j.Backups(), 1)
			l.Say(line.label, "%s: %s", text, abridge(paths))
			fmt.Fprintf(&whole, "%s:\n  %s\n", text, strings.Join(paths, "\n  "))
			isAbridged = isAbridged || len(paths) > maxNamed
		}
	}
	if isAbridged && host.WritePrivate(l.path(reportFile), []byte(whole.String())) == nil {
		l.Say("note", "there are more such files, and %s/%s lists all", StateDir, reportFile)
	}
}

func describeLeft(item delivery.Item) (label, text string) {
	label, size := "large", checkpoint.Size(item.Size)
	next := hint.Command("run", "fetch", item.Peer, "--file", item.Path) + " copies it"
	switch {
	case item.Kind == host.Outside:
		label = "warning"
		size += ", outside the project"
	case item.Kind == host.Crowded:
		size = "too many files"
	case item.Before != "":
		next = "it is in the run's folder there"
	}
	return label, fmt.Sprintf("%s (%s) stays on %s: %s", path.Join(item.Before, item.Path), size, item.Peer, next)
}

// tops returns the distinct first names of some paths. That of a folder ends with a slash.
func tops(paths []string) (names []string) {
	for _, name := range paths {
		names = append(names, strings.SplitAfter(name, "/")[0])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// A leftover is a result that only a peer's folder has.
type leftover struct {
	Run  string `json:"run"`
	Peer string `json:"peer"`
	Path string `json:"path"`
}

// noteLeft replaces the run's leftovers. Clean does not touch an absolute path.
func (r *Run) noteLeft(items []delivery.Item) {
	r.Left = slices.DeleteFunc(r.Left, func(left leftover) bool { return left.Run == r.Name })
	for _, item := range items {
		if !path.IsAbs(item.Path) {
			r.Left = append(r.Left, leftover{Run: r.Name, Peer: item.Peer, Path: path.Join(item.Before, item.Path)})
		}
	}
}
