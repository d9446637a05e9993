package launcher

// This file chooses the peer from which the model, the files and the summary come.

import (
	"cmp"
	"context"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// rank orders the peers that have a checkpoint, best first: the finished ones, and then the most trained.
func rank(views []View) []View {
	ranked := slices.DeleteFunc(slices.Clone(views), func(v View) bool { return v.Saved.Steps == 0 })
	slices.SortStableFunc(ranked, func(a, b View) int {
		aDone, bDone := a.Phase == host.Finished, b.Phase == host.Finished
		if !aDone || !bDone {
			return cmp.Or(prefer(aDone, bDone), b.Saved.Compare(a.Saved))
		}
		return cmp.Or(cmp.Compare(b.Saved.Training, a.Saved.Training), cmp.Compare(a.StepsLeft, b.StepsLeft),
			compareFinished(a, b, views))
	})
	return ranked
}

// prefer orders the side for which a condition holds before the other.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// compareFinished follows the agents' own order of their final records. A run without a clock has none. There the most
// common model comes first, and then the earliest, because a later peer may have trained on alone.
func compareFinished(a, b View, views []View) int {
	if x, y := a.Saved.Final, b.Saved.Final; x != nil || y != nil {
		return cmp.Or(cmp.Compare(b.Position, a.Position), prefer(x.Precedes(y), y.Precedes(x)), compareScripts(a, b))
	}
	if order := compareScripts(a, b); order != 0 || a.Saved.Hash == b.Saved.Hash {
		return order
	}
	return cmp.Or(cmp.Compare(len(sharing(views, b)), len(sharing(views, a))), a.Ended.Compare(b.Ended))
}

// compareScripts puts a script first that has ended with the state of one machine, then the one that has seen most of
// the run, and then the speaker's. Another script that has failed after its training follows: it may have missed a file
// that only the speaker writes. One whose disk is full comes last.
func compareScripts(a, b View) int {
	counts := func(v View) bool { return v.Error == "" || v.Role.Speaks }
	return cmp.Or(prefer(!a.lacksRoom(), !b.lacksRoom()), prefer(counts(a), counts(b)),
		prefer(a.Role.Exact, b.Role.Exact),
		cmp.Compare(a.absence(), b.absence()), prefer(a.Role.Speaks, b.Role.Speaks))
}

// lacksRoom reports whether a full disk may have cut the peer's files short.
func (v View) lacksRoom() bool { return v.DiskFull || lacksRoom.MatchString(v.Error) }

// An absence says how much of a run a script has missed.
type absence int

const (
	sawAll     absence = iota
	restarted          // its host has kept the files from before
	joinedLate         // its host has nothing of the first steps
)

func (v View) absence() absence {
	const leeway = 20 // peers that begin together may be some steps apart, but not this part of the run
	switch {
	case v.Attendance.From > max(v.Saved.Position/leeway, 1):
		return joinedLate
	case v.Attendance.Restarts > 0:
		return restarted
	}
	return sawAll
}

// succeeded returns the peers whose scripts have reached their end, best first. Those without a step count only if no
// peer has trained.
func succeeded(views []View) []View {
	if ranked := rank(views); len(ranked) > 0 {
		return doing(ranked, Activity(host.Finished))
	}
	return slices.DeleteFunc(slices.Clone(views), func(v View) bool { return v.Phase != host.Finished && !v.Unattached })
}

// sharing returns the names of the peers that have the model of v.
func sharing(views []View, v View) (names []string) {
	for _, other := range views {
		if other.Saved.Hash == v.Saved.Hash {
			names = append(names, other.Peer.Name)
		}
	}
	return names
}

// A source is a peer from which files come back.
type source struct {
	View
	hasLeft bool // it has left the run before its end
	// completes says that it has taken the same steps as the first source, which may have missed some checkpoints.
	completes bool
}

// sources returns the peers whose files come back. The first of the ranked ones has the results. The speaker follows,
// because it may have written more. If the first has joined late, or has finished without the speaker, so does the
// furthest peer that has left the run. If the first has not seen the whole run, all peers with its state follow too.
func (l *Launcher) sources(ctx context.Context, r *Run, views, ranked []View) []source {
	sources := []source{{View: ranked[0]}}
	speaker := slices.IndexFunc(ranked, func(v View) bool { return v.Role.Speaks })
	hasGaps := ranked[0].Role.Exact && ranked[0].absence() != sawAll
	for i, v := range ranked {
		if completes := hasGaps && v.Role.Exact && !v.lacksRoom(); i > 0 && (i == speaker || completes) {
			sources = append(sources, source{View: v, completes: completes})
		}
	}
	lacksSpeaker := speaker < 0 && ranked[0].Role.Trained
	if ranked[0].Phase == host.Finished && (ranked[0].absence() == joinedLate || lacksSpeaker) {
		former := slices.DeleteFunc(slices.Clone(r.Former), func(p Peer) bool {
			return p.Endpoint.ID == "" || slices.Contains(names(r.Peers), p.Name)
		})
		left := doing(slices.Concat(views, l.Survey(ctx, r, former)),
			Activity(host.Stopped), Activity(host.Failed), Activity(host.Interrupted))
		if left = rank(left); len(left) > 0 {
			sources = append(sources, source{View: left[0], hasLeft: true})
		}
	}
	return slices.DeleteFunc(sources, func(s source) bool { return s.Peer.Folder != "" })
}

var digits = regexp.MustCompile(`\d+`)

// ofCheckpoint matches the paths in the checkpoints of the Hugging Face Trainer and of Lightning.
var ofCheckpoint = regexp.MustCompile(`(^|/)checkpoint-\d+(/|$)|\.ckpt$`)

// listResults returns what the sources deliver.
func (l *Launcher) listResults(ctx context.Context, r *Run, sources []source) (items []delivery.Item, err error) {
	series := map[string]bool{} // the first one's paths without their numbers, since each peer saves at its own steps
	listed := map[string]bool{}
	for n, v := range sources {
		var results []host.Result
		if err := l.with(ctx, r, v.Peer, func(s *session) (err error) {
			results, err = s.Results()
			return err
		}); err != nil {
			return nil, err
		}
		for _, result := range results {
			item := delivery.Item{Result: result, Peer: v.Peer.Name, Retired: v.hasLeft}
			item.Doubtful = n > 0 && !v.hasLeft && v.lacksRoom()
			item.Prevails = item.Prevails && n == 0
			wanted, key := true, digits.ReplaceAllString(item.Path, "0")
			switch {
			case item.Kind == host.Outside:
				wanted = !v.Peer.local() || !filepath.IsAbs(item.Path) // or else it is where the script has put it
			case n == 0:
				series[key] = true
			case item.Retired:
				wanted = item.Kind == host.Written && item.Mode.IsRegular()
			case item.Doubtful:
				wanted = item.Kind == host.Written && item.Mode.IsRegular() && item.Size > 0 && !series[key]
			case v.completes && ofCheckpoint.MatchString(item.Path):
				wanted = item.Kind == host.Written && !listed[item.Path]
			default:
				wanted = item.Kind == host.Written && !series[key] && v.Role.Speaks
			}
			if wanted {
				listed[item.Path] = true
				items = append(items, item)
			}
		}
	}
	return items, nil
}
