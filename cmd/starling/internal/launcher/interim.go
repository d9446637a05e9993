package launcher

// This file returns the script's files from a run that has stopped or failed. These are interim files; see Run.Interim.
//
// They never change what the run delivers at its end. The peers count them as written by the script, and not as a part
// of the project, so each later delivery lists all that the script still has. It removes the others here.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/node/checkpoint"
)

// ContinueAdvice says how to continue a run that cannot resume. The new run takes over the interim files.
const ContinueAdvice = "a loop without edits continues only from the script's own checkpoint: repeat the command " +
	"with --fresh, and with the script's option to resume if it has one"

// noteLoop records whether the peers' loops take all steps. Only a script that has begun to train can tell.
func (l *Launcher) noteLoop(r *Run, views []View) {
	trained := slices.DeleteFunc(slices.Clone(views), func(v View) bool { return !v.Attendance.Trained })
	takesAll := slices.ContainsFunc(trained, func(v View) bool { return v.Attendance.TakesAllSteps })
	if len(trained) > 0 && takesAll != r.TakesAllSteps {
		_ = l.update(r, func(r *Run) { r.TakesAllSteps = takesAll }) // the next command then only has worse advice
	}
}

// ReturnInterim delivers the script's files from a run that has stopped or failed, unless they are here already. It
// does nothing while a peer runs, whose script may be writing. Nor does it for a script that has not trained, which the
// launcher may have stopped while it prepared its data.
func (l *Launcher) ReturnInterim(ctx context.Context, r *Run, views []View) error {
	ranked := rankUnfinished(views)
	hasResult := r.Stage == Delivering || r.Final != "" || count(views, host.Finished) == len(views)
	if len(ranked) == 0 || hasResult || count(views, host.Running) > 0 || r.Began.IsZero() {
		return nil
	}
	return l.returnFiles(ctx, r, views, ranked, true)
}

// rankUnfinished orders the peers whose scripts have trained, best first.
func rankUnfinished(views []View) []View {
	ranked := slices.DeleteFunc(slices.Clone(views), func(v View) bool {
		return v.Saved.Steps == 0 && !v.Attendance.Trained
	})
	best := furthest(ranked).Saved
	progress := func(v View) host.Saved {
		leeway := max(2, best.Step()/100) // the peers do not stop at exactly the same step
		if v.Saved.Training == best.Training && v.Saved.Step()+leeway >= best.Step() {
			return best
		}
		return v.Saved
	}
	slices.SortStableFunc(ranked, func(a, b View) int {
		return cmp.Or(prefer(!a.lacksRoom(), !b.lacksRoom()), progress(b).Compare(progress(a)),
			prefer(a.Phase == host.Finished, b.Phase == host.Finished),
			prefer(a.Phase == host.Stopped, b.Phase == host.Stopped), // the script of any other may have died in a write
			cmp.Compare(a.absence(), b.absence()), prefer(a.Role.Speaks, b.Role.Speaks))
	})
	return ranked
}

// returnBeforeFresh delivers the files of an unfinished run that cannot resume, before a new run replaces it.
// No command has done so if the run has ended unattended.
func (l *Launcher) returnBeforeFresh(ctx context.Context) error {
	last, err := l.Load()
	if err != nil || !last.CannotResume() || last.HasInterim || last.Stage == Done || last.Stage == Delivering {
		return nil //nolint:nilerr // the caller reads the record too
	}
	views := l.Survey(ctx, last, last.Peers)
	for _, v := range views {
		if v.Err != nil && ctx.Err() == nil {
			l.Say("warning", "the script's last checkpoint of run %s may be on %v", last.Name, v.Err)
		}
	}
	return l.ReturnInterim(ctx, last, views)
}

// interimFiles returns the interim files and folders that nobody has changed. Each folder precedes its content.
func (l *Launcher) interimFiles(r *Run) (files []project.File) {
	for _, name := range slices.Sorted(maps.Keys(r.Interim)) {
		f, err := host.Describe(l.Root, name)
		if err == nil && r.Interim[name] == delivery.InterimStamp(l.resolve(name)) {
			f.Interim = true
			files = append(files, f)
		}
	}
	return files
}

// existing returns the current stamps of those interim files that still exist.
func (l *Launcher) existing(names []string) map[string]string {
	stamps := map[string]string{}
	for _, name := range names {
		if stamp := delivery.InterimStamp(l.resolve(name)); stamp != "" {
			stamps[name] = stamp
		}
	}
	return stamps
}

// interimAfter returns the value of Run.Interim once a journal has been applied.
func (l *Launcher) interimAfter(r *Run, j *delivery.Journal) map[string]string {
	if !j.IsInterim {
		return nil
	}
	stamps := l.existing(slices.Concat(j.Report.Paths[delivery.Stored], j.NewFolders))
	for _, f := range l.interimFiles(r) {
		stamps[f.Path] = r.Interim[f.Path]
	}
	return stamps
}

// describeInterim names the files that a new run takes over.
func (s *startup) describeInterim(files []project.File) {
	var names []string
	var size int64
	for _, f := range files {
		if !f.Mode.IsDir() {
			names = append(names, f.Path)
			size += f.Size
		}
	}
	if len(names) > 0 && !s.resumes() {
		s.Say("note", "each peer gets the script's files from the unfinished run, even if they are ignored: %s (%s)",
			abridge(tops(names)), checkpoint.Size(size))
	}
}
