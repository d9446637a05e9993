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
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
)

// lockPatience is how long a command waits for another one to release the record.
const lockPatience = 5 * time.Second

// Start starts the peers that are not running, after it has checked all hosts. If it fails, it has started none.
func (l *Launcher) Start(ctx context.Context, settings Settings, intent Intent) (*Run, error) {
	unlock, err := l.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	last, err := l.Load()
	first := errors.Is(err, ErrNoRun) && intent != Resume || errors.Is(err, errCopied) && intent == Fresh
	if err != nil && !first {
		return nil, err
	}
	s := &startup{Launcher: l, last: last}
	if s.agents, err = l.findAgents(ctx, settings.Agents); err != nil {
		return nil, err
	}
	settings = localise(ctx, settings)
	if settings.Peers, err = s.countGPUs(ctx, settings); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if s.run, err = l.plan(last, settings, intent); err != nil {
		return nil, err
	}
	defer s.close()
	for _, step := range []func(context.Context) error{
		s.selectFiles, s.connect, s.retire, s.check, s.restore, s.link, s.start,
	} {
		if err := step(ctx); err != nil {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, err
		}
	}
	return s.run, nil
}

// A startup holds the state of Start.
type startup struct {
	*Launcher
	run, last *Run // last is nil for the first run in a folder
	agents    agents
	renamed   []string // the peers of the last run whose folders others have adopted
	retired   []View   // the other peers that the run has had
	files     *project.List
	all       []*member
	idle      []*member // those to start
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

func (s *startup) selectFiles(ctx context.Context) (err error) {
	if err := s.checkOutput(s.run.Output); err != nil {
		return err
	}
	if !slices.ContainsFunc(s.run.Peers, func(p Peer) bool { return p.Folder == "" }) {
		return nil
	}
	leaves := slices.ContainsFunc(s.run.Peers, func(p Peer) bool { return p.Folder == "" && !p.local() })
	if home, _ := os.UserHomeDir(); leaves && disk.Same(home, s.Root) { // no file has an empty name
		return fmt.Errorf("%s is your home directory, whose private files would go to the hosts: move the script to a "+
			"folder of its own, and run the command there", s.Root)
	}
	s.files, err = project.Select(ctx, s.Root, s.run.MaxSize, s.relative(s.run.Written))
	produced := s.relative(s.run.Written, s.run.Produced)
	if err != nil && len(produced) > 0 {
		if s.files, err = project.Select(ctx, s.Root, s.run.MaxSize, produced); err == nil {
			s.Say("warning", "the results of earlier runs are not copied, because they exceed --max-size; raise that if the "+
				"script reads them: %s", abridge(produced))
		}
	}
	return err
}

// retire stops the peers of the last run that are not part of this one.
func (s *startup) retire(ctx context.Context) error {
	if s.last == nil || s.last.Ended && !s.resumes() {
		return nil
	}
	gone := slices.DeleteFunc(slices.Clone(s.last.Peers), func(p Peer) bool {
		return s.resumes() && s.run.find(p) >= 0 || slices.Contains(s.renamed, p.Name)
	})
	if len(gone) > 0 && !s.last.Stopped && !s.last.Ended {
		s.Say("stopping", "%s of run %s", abridge(names(gone)), s.last.Name)
	}
	var err error
	if s.retired, err = s.stopPeers(ctx, s.last, gone); err != nil && ctx.Err() == nil {
		s.Say("warning", "a peer of run %s could not be stopped: %v", s.last.Name, err)
	}
	return ctx.Err()
}

// abridge lists the first few of some names.
func abridge(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// start records the run before it starts a peer, so that no peer runs without a record.
func (s *startup) start(ctx context.Context) error {
	if !s.resumes() {
		if err := errors.Join(os.RemoveAll(s.path("logs")), os.Mkdir(s.path("logs"), 0o700)); err != nil {
			return err
		}
	}
	if err := s.save(s.run); err != nil {
		return err
	}
	if s.last != nil && s.last.Ended && !s.resumes() {
		_ = os.RemoveAll(s.path(backupDir, s.last.Project, backup.Name, s.last.Name)) // it only takes space
	}
	here := host.ThisMachine()
	err := s.eachIdle(func(m *member) error {
		s.openLog(m.Name).align(m.status)
		started, err := m.Start(host.Job{
			Script: s.script(m), Config: s.run.config(*m.Peer), Set: s.run.Set, RunKey: s.run.Key,
			AtBoot: !s.run.NoBoot && m.machine != here, Alone: len(s.all) == 1,
		})
		if started.NoBoot != "" {
			s.Say("note", "%s: %s, so after a reboot it waits for %s", m.Name, started.NoBoot,
				hint.Command("run", "attach"))
		}
		return err
	})
	if err != nil {
		_, _ = s.stopPeers(context.WithoutCancel(ctx), s.run, s.idlePeers()) // err names the hosts that fail
		s.run.Ended = !s.resumes()
		s.run.Stopped = len(s.idle) == len(s.all) // or the next start would fetch what they had finished before
		return errors.Join(err, s.save(s.run))
	}
	if !s.resumes() { // only now, because a start that fails must leave the last run's model
		s.freeMemory(ctx, s.last, s.retired)
	}
	s.announce()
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
	case s.resumes() && s.run.steps > 0:
		s.Say("resumed", "run %s on %s", s.run.Name, abridge(names))
	default:
		s.Say("started", "run %s on %s", s.run.Name, abridge(names))
	}
}
