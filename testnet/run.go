package testnet

import (
	"context"
	"fmt"
	"strings"

	"github.com/starling-ml/starling/testnet/internal/naming"
	"github.com/starling-ml/starling/topology"
)

// Runtime runs one plan to completion and measures it. It writes event logs to Plan.Dir, if that is set.
type Runtime interface {
	Run(ctx context.Context, plan *Plan) (Result, error)
}

// Progress is called after each run. Calls are not concurrent.
type Progress func(done, all int, plan *Plan, result Result)

// Job is one execution of all selected runs of a manifest.
type Job struct {
	Manifest *Loaded
	Runtimes map[RuntimeName]Runtime
	Progress Progress // optional
}

// Run executes the runs and checks the expectations. It returns the output folder, or "" if none is kept. Virtual runs
// execute in parallel, real-time runs one at a time. On error it also returns any results so far.
func (j Job) Run(ctx context.Context) (*Summary, string, error) {
	dir, err := openDirectory(j.Manifest)
	if err != nil {
		return nil, "", err
	}
	s := newScheduler(j, dir)
	err = s.run(ctx)
	runs := s.finished()
	if err != nil && len(runs) == 0 {
		return nil, dir.Path(), dir.fail(err)
	}
	summary := &Summary{V: FolderVersion, Runs: runs, Expectations: []Verdict{}, Partial: err != nil}
	if err != nil {
		return summary, dir.Path(), dir.abort(summary, err)
	}
	summary.Expectations = j.Manifest.judge(runs)
	kept, err := dir.finish(j.Manifest, summary)
	return summary, kept, err
}

// judge checks the expectations that apply to the selected runs.
func (l *Loaded) judge(runs []Result) []Verdict {
	verdicts := []Verdict{}
	for i, e := range l.Expect {
		if !applies(e, l.selectedAxes()) {
			continue
		}
		verdict := Judge(e, runs)
		verdict.Line = l.Document.Line(fmt.Sprintf("expect.%d.metric", i))
		verdicts = append(verdicts, verdict)
	}
	return verdicts
}

// Count returns the number of runs, including tuning runs.
func (l *Loaded) Count() int {
	each := len(l.seeds())
	if l.Tune != nil {
		each += len(l.Tune.candidates()) * len(l.Tune.seeds(l.Seed))
	}
	return len(product(l.selectedAxes())) * each
}

// Graph returns the manifest's graph, before cases and sweep are applied.
func (l *Loaded) Graph() *topology.Graph { return l.graph }

// Headline returns a one-line summary of the runs.
func (l *Loaded) Headline() string {
	text := fmt.Sprintf("%s  %d %s", l.Name, l.Count(), plural("run", l.Count()))
	var parts []string
	for _, a := range l.selectedAxes() {
		parts = append(parts, fmt.Sprintf("%d %s", len(a.values), plural(naming.ShortKey(a.key), len(a.values))))
	}
	each := ""
	if n := len(l.seeds()); n > 1 {
		each = fmt.Sprintf("%d seeds", n)
	}
	if l.Tune != nil {
		tuning := len(l.Tune.seeds(l.Seed))
		each = fmt.Sprintf("(%d %s x %d seeds to tune + %d)",
			len(l.Tune.candidates()), l.Tune.names(), tuning, len(l.seeds()))
	}
	if each != "" {
		parts = append(parts, each)
	}
	if parts != nil {
		text += " = " + strings.Join(parts, " x ")
	}
	clock := map[RuntimeName]string{
		VirtualTime: "virtual clock", InProcess: "libp2p hosts in one process", Processes: "one process a peer",
	}
	return text + "   " + clock[l.Runtime]
}

// Choices returns a line for each key that varies between runs.
func (l *Loaded) Choices() []string {
	var lines []string
	for _, a := range l.selectedAxes() {
		lines = append(lines, fmt.Sprintf("%s: %s", a.key, strings.Join(a.labels(), ", ")))
	}
	if l.Tune != nil {
		for _, a := range l.Tune.axes() {
			lines = append(lines, fmt.Sprintf("%s: tuned over %s", a.key, strings.Join(a.labels(), ", ")))
		}
	}
	if seeds := l.seeds(); len(seeds) > 1 {
		lines = append(lines, fmt.Sprintf("seeds: %d to %d", seeds[0], seeds[len(seeds)-1]))
	}
	return lines
}

// command returns the command line that runs the manifest.
func (l *Loaded) command() string {
	args := "starling testnet run"
	for _, f := range l.sources.Files {
		args += " " + f.Name
	}
	for _, pair := range l.sources.Set {
		args += " --set '" + pair + "'"
	}
	return args
}

// ResumeCommand returns the command that continues the runs of a folder.
func (l *Loaded) ResumeCommand(folder string) string {
	words := append([]string{l.command()}, l.selection.args...)
	return strings.Join(append(words, "--resume", naming.ShellQuote(folder)), " ")
}

// Repeat returns the command that repeats one run of a manifest.
func (l *Loaded) Repeat(r Result) string {
	args := l.command()
	for _, a := range l.axes() {
		term := a.key + "=" + r.Sweep[a.key]
		if a.key == recipeKey {
			term = r.Recipe
		}
		args += " --only " + naming.ShellQuote(term)
	}
	return fmt.Sprintf("%s --seed %d", args, r.Seed)
}

// plural returns word in the number that suits count.
func plural(word string, count int) string {
	if count == 1 || strings.HasSuffix(word, "s") {
		return word
	}
	return word + "s"
}
