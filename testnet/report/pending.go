package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// openPending reads the runs that have logs but no result. It drops the notes about their logs, because a cut-off
// log is normal for them.
func (j *job) openPending() {
	finished := map[string]bool{}
	for i := range j.Summary.Runs {
		folder, _ := j.RunOf(&j.Summary.Runs[i])
		finished[folder] = true
	}
	for _, folder := range slices.Sorted(maps.Keys(j.Runs)) {
		if finished[folder] {
			continue
		}
		t, err := readTrace(folder, true)
		if err != nil {
			j.problems = append(j.problems, err)
			continue
		}
		if t.done && !j.logsOnly {
			continue // of an earlier start of a resumed job, or its result is being stored
		}
		n := j.Runs[folder]
		result := testnet.Result{Recipe: n.Recipe, Seed: n.Seed, Sweep: n.Sweep, Runtime: n.Runtime, Peers: len(n.Peers)}
		j.pending = append(j.pending, &run{job: j, result: result, folder: folder, network: &n, trace: t})
	}
	if j.logsOnly && len(j.pending) > 0 {
		j.describeFromLogs()
	}
}

// describeFromLogs fills in what meta.json would say. Runs count as one network if their folders have the same parent.
func (j *job) describeFromLogs() {
	first := j.pending[0]
	j.Meta.Name, j.Meta.Runtime = first.network.Name, first.network.Runtime
	j.Meta.Version, j.Meta.ConfigHash = first.trace.version, filepath.Dir(first.folder)
	for _, r := range j.pending {
		// Runs of a demo, such as quorum and quorum:fresh, may differ only in their folders.
		if slices.ContainsFunc(j.pending, func(o *run) bool {
			return o != r && o.network.Recipe == r.network.Recipe && o.network.Seed == r.network.Seed &&
				maps.Equal(o.network.Sweep, r.network.Sweep)
		}) {
			r.result.Recipe = filepath.Base(r.folder)
		}
	}
}

// Pending is the number of runs in the report that have logs but no result.
func (r *Report) Pending() int {
	count := 0
	for _, j := range r.jobs {
		count += len(j.pending)
	}
	return count
}

// Progress returns a line for each folder that lacks results. It says how far the job got.
func (r *Report) Progress() []string {
	var all []string
	for _, j := range r.jobs {
		if j.Summary.Partial {
			all = append(all, j.progress())
		} else if len(j.pending) > 0 {
			all = append(all, fmt.Sprintf("%s: the folder has only the logs of %s, and no results", j.Path,
				counted(len(j.pending), "run")))
		}
	}
	return all
}

// ResumeCommands returns the commands that continue the unfinished jobs. They depend on the user's shell, so the page
// does not show them.
func (r *Report) ResumeCommands() []string {
	var all []string
	for _, j := range r.jobs {
		if command := j.ResumeCommand(); command != "" {
			all = append(all, eventlog.Clean(command))
		}
	}
	return all
}

func (j *job) progress() string {
	text := fmt.Sprintf("%s: %s done", j.Path, counted(j.Done, "run"))
	if j.Meta.Planned > 0 {
		text = fmt.Sprintf("%s: %d of %s done", j.Path, j.Done, counted(j.Meta.Planned, "run"))
	}
	if tuning := j.Done - len(j.Summary.Runs); tuning > 0 {
		text += fmt.Sprintf(" (%d for tuning)", tuning)
	}
	if len(j.pending) > 0 {
		first := slices.MaxFunc(j.pending, func(a, b *run) int { return cmp.Compare(a.trace.reached, b.trace.reached) })
		where := "at"
		if len(j.pending) > 1 {
			where = "the furthest at"
		}
		text += fmt.Sprintf(", %d unfinished, %s %s", len(j.pending), where, first.reached())
	}
	state, next := "ended early ("+j.Meta.Verdict+")", "Continue it"
	switch {
	case j.Running():
		state, next = "is still running or was killed", "If it was killed, continue it"
	case !strings.HasPrefix(j.Meta.Verdict, "error"):
		state, next = "has no summary.json", "Restore the file"
	}
	return fmt.Sprintf("%s. The job %s, so no expectation is checked. %s by adding --resume %s to its command",
		text, state, next, hint.Quote(j.Path))
}

// reached says how far the clock of a pending run got.
func (r *run) reached() string { return seconds(r.trace.reached) + " of " + seconds(r.network.Length) }

// pendingTable has the last evaluation of each pending run. It is nil if there is none.
func (r *Report) pendingTable() *Table {
	t := &Table{
		Caption: "Runs without a result", Header: []string{"folder", "network", "recipe", "seed", "time", "accuracy", "loss"},
		Note: "Accuracy and loss are those of the average model at its last evaluation. These runs are in no other table.",
	}
	for _, j := range r.jobs {
		for _, one := range j.pending {
			right, cost := "-", "-"
			if curve := one.trace.curve; len(curve) > 0 {
				last := curve[len(curve)-1]
				if cost = figure(last.loss); !math.IsNaN(last.accuracy) {
					right = share(last.accuracy)
				}
			}
			t.Rows = append(t.Rows, []string{
				j.name, r.series(one).group.title, one.result.Recipe, strconv.FormatUint(one.result.Seed, 10),
				one.reached(), right, cost,
			})
		}
	}
	if len(t.Rows) == 0 {
		return nil
	}
	t.dropConstant(slices.Index(t.Header, "recipe"))
	return t
}
