package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/hint"
)

// lockPatience is how long a command waits for another one to release the record.
const lockPatience = 5 * time.Second

// Start takes a run through the stages Connecting and Starting: it checks all hosts, and then starts the peers that
// have work left. If it fails, it has started none. It reaches no host if it returns a run that is Done.
func (l *Launcher) Start(ctx context.Context, settings Settings, intent Intent) (*Run, error) {
	if err := l.completeDelivery(ctx); err != nil {
		return nil, err
	}
	if intent == Fresh {
		if err := l.returnBeforeFresh(ctx); err != nil {
			return nil, err
		}
	}
	unlock, err := l.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	s := &startup{Launcher: l}
	defer s.close()
	if err := s.choose(ctx, settings, intent); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if s.run.Stage == Done {
		l.Say("done", "run %s has finished, and no file of the project has changed since: --fresh trains it again",
			s.run.Name)
		return s.run, nil
	}
	for _, step := range []func(context.Context) error{
		s.planCopies, s.connect, s.retire, s.check, s.restore, s.link, s.start,
	} {
		if err := step(ctx); err != nil {
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
	return s.run, nil
}

// choose decides whether the start continues the folder's last run.
func (s *startup) choose(ctx context.Context, settings Settings, intent Intent) (err error) {
	s.last, err = s.Load()
	first := errors.Is(err, ErrNoRun) && intent != Resume || errors.Is(err, errCopied) && intent == Fresh
	if err != nil && !first {
		return err
	}
	if err := s.checkOutput(settings.Output); err != nil {
		return err
	}
	if s.agents, err = s.findAgents(ctx, settings.Agents); err != nil {
		return err
	}
	settings = localise(ctx, settings)
	if settings.Peers, err = s.countGPUs(ctx, settings); err != nil {
		return err
	}
	if s.last != nil && intent == Auto {
		if s.changed, err = s.changedInputs(ctx, s.last, settings); err != nil {
			return err
		}
	}
	s.run, err = s.plan(s.last, settings, intent, s.changed)
	return err
}

// A startup holds the state of Start.
type startup struct {
	*Launcher
	run, last *Run // last is nil for the first run in a folder
	agents    agents
	renamed   []string // the peers of the last run whose folders others have adopted
	retired   []View   // the other peers that the run has had
	all       []*member
	idle      []*member // those to start

	files           *project.List // nil if no peer gets a copy
	here, elsewhere layout        // of the copies on this machine and on other hosts
	inputs          *inputs
	changed         []string // the inputs that differ from those of the last run
}

// A member is a peer during a startup.
type member struct {
	*Peer
	*session // nil if its host does not answer
	status   host.Status
	err      error
	moved    bool // it has adopted the folder of a peer of the last start
}

func (s *startup) resumes() bool { return s.last != nil && s.last.Name == s.run.Name }

func (s *startup) close() {
	_ = each(s.all, func(m *member) error {
		if m.session != nil {
			m.close()
		}
		return nil
	})
}

// eachIdle calls f for all peers to start, and names the peers in its errors.
func (s *startup) eachIdle(f func(*member) error) error {
	return each(s.idle, func(m *member) error { return named(m.Name, m.cause(f(m))) })
}

// retire stops the peers of the last run that are not part of this one.
func (s *startup) retire(ctx context.Context) error {
	if s.last == nil || s.last.Stage == Done && !s.resumes() {
		return nil
	}
	gone := slices.DeleteFunc(slices.Clone(s.last.Peers), func(p Peer) bool {
		return s.resumes() && s.run.find(p) >= 0 || slices.Contains(s.renamed, p.Name)
	})
	if len(gone) > 0 && !s.last.Stopped && s.last.Stage != Done {
		s.Say("stopping", "%s of run %s", abridge(names(gone)), s.last.Name)
	}
	var err error
	if s.retired, err = s.stopPeers(ctx, s.last, gone); err != nil && ctx.Err() == nil {
		s.Say("warning", "a peer of run %s could not be stopped: %v", s.last.Name, err)
	}
	return ctx.Err()
}

// maxNamed is the most names in one line.
const maxNamed = 5

// abridge lists the first few of some names.
func abridge(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// record stores the stage Starting, so that no peer runs without a record.
func (s *startup) record() error {
	if !s.resumes() {
		if err := errors.Join(os.RemoveAll(s.path("logs")), os.Mkdir(s.path("logs"), 0o700)); err != nil {
			return err
		}
	}
	s.run.Stage = Starting
	if len(s.idle) == 0 {
		s.run.Stage = s.last.Stage
	}
	for _, m := range s.idle {
		m.Starts = m.status.Starts
	}
	if err := s.save(s.run); err != nil {
		return err
	}
	_ = os.Remove(s.path(nextFile)) // the record has all that it had
	if s.last != nil && s.last.Stage == Done && !s.resumes() {
		_ = os.RemoveAll(s.path(backupDir, s.last.Project, backup.Name, s.last.Name)) // it only takes space
	}
	if len(s.idle) < len(s.all) {
		return nil
	}
	return s.storeInputs(s.inputs)
}

// start is the stage Starting.
func (s *startup) start(ctx context.Context) error {
	if err := s.record(); err != nil {
		return err
	}
	here := host.ThisMachine()
	err := s.eachIdle(func(m *member) error {
		s.openLog(m.Name).align(m.status)
		started, err := m.Start(host.Job{
			Script: s.script(m), Config: s.run.config(*m.Peer), Set: s.run.Set, RunKey: s.run.Key,
			AtBoot: !s.run.NoBoot && m.machine != here, Alone: len(s.all) == 1, Folders: s.layoutOf(m).folders,
		})
		if started.NoBoot != "" {
			s.Say("note", "%s: %s, so after a reboot it waits for %s", m.Name, started.NoBoot,
				hint.Command("run", "attach"))
		}
		return err
	})
	if err != nil {
		_, _ = s.stopPeers(context.WithoutCancel(ctx), s.run, s.idlePeers()) // err names the hosts that fail
		if !s.resumes() {
			s.run.Stage = Done
		}
		s.run.Stopped = len(s.idle) == len(s.all)
		return errors.Join(err, s.save(s.run))
	}
	if !s.resumes() { // only now, because a start that fails must leave the last run's model
		s.freeMemory(ctx, s.last, s.retired)
	}
	s.announce()
	if s.run.Stage == Starting {
		s.run.Stage = Following
		_ = s.save(s.run) // the peers run, and a later command continues from either stage
	}
	return nil
}

func (s *startup) idlePeers() (peers []Peer) {
	for _, m := range s.idle {
		peers = append(peers, *m.Peer)
	}
	return peers
}

func (s *startup) announce() {
	names := names(s.idlePeers())
	switch {
	case len(s.idle) == 0:
		s.Say("attached", "to run %s, whose peers keep the files and settings of their start", s.run.Name)
	case len(s.idle) < len(s.all):
		s.Say("started", "%s in run %s", abridge(names), s.run.Name)
	case s.resumes() && s.run.saved.Steps > 0:
		s.Say("resumed", "run %s on %s", s.run.Name, abridge(names))
	default:
		s.Say("started", "run %s on %s", s.run.Name, abridge(names))
	}
	if s.resumes() && len(s.changed) > 0 {
		s.Say("warning", "the run began before these changed: %s; --fresh begins a new one", abridge(s.changed))
	}
}
