package launcher

import (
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
	"github.com/starling-ml/starling/node/checkpoint"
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
	r, err := l.plan(last, localise(ctx, settings), intent)
	if err != nil {
		return nil, err
	}
	s := &startup{Launcher: l, run: r, last: last}
	defer s.close()
	for _, step := range []func(context.Context) error{s.selectFiles, s.connect, s.retire, s.check, s.link, s.start} {
		if err := step(ctx); err != nil {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, err
		}
	}
	return r, nil
}

// A startup holds the state of Start.
type startup struct {
	*Launcher
	run, last *Run // last is nil for the first run in a folder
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
	if s.last == nil || s.last.Ended {
		return nil
	}
	gone := slices.DeleteFunc(slices.Clone(s.last.Peers), func(p Peer) bool { return s.resumes() && s.run.find(p) >= 0 })
	if len(gone) > 0 && !s.last.Stopped {
		s.Say("stopping", "%s of run %s", abridge(names(gone)), s.last.Name)
	}
	if err := s.stopPeers(ctx, s.last, gone); err != nil && ctx.Err() == nil {
		s.Say("warning", "a peer of run %s could not be stopped: %v", s.last.Name, err)
	}
	return ctx.Err()
}

func (s *startup) script(m *member) host.Script {
	script := host.Script{Command: s.run.Command, Env: s.run.Env, Slow: m.Slow, Index: m.Index, Attach: !s.run.NoAttach}
	for _, p := range s.run.Peers {
		if p.Destination == m.Destination {
			script.Of++
		}
	}
	return script
}

// noticeableCopy is the size from which a copy may take long enough that the user wonders which host is slow.
const noticeableCopy = 10e6

// check copies the project to the peers, and checks that they can run the script.
func (s *startup) check(context.Context) error {
	if s.files != nil && len(s.idle) > 0 {
		text := fmt.Sprintf("%d files, %s", s.files.Count(), checkpoint.Size(s.files.Bytes))
		if s.files.Count() == 1 {
			text = strings.Replace(text, "files", "file", 1)
		}
		if ignored := s.files.Ignored; len(ignored) > 0 {
			text += "; ignore files leave out " + abridge(ignored)
		}
		s.Say("project", "%s", text)
	}
	reports := make([]host.Report, len(s.idle))
	err := s.eachIdle(func(m *member) (err error) {
		if m.Folder == "" {
			sent, err := m.Copy(s.Root, s.files.Files)
			if err != nil {
				return err
			}
			if sent >= noticeableCopy {
				s.Say("copied", "%s to %s", checkpoint.Size(sent), m.Name)
			}
		}
		reports[slices.Index(s.idle, m)], err = m.Check(s.script(m))
		return err
	})
	said := map[string]bool{}
	for i, report := range reports {
		if len(report.Found) > 0 {
			s.Say("checked", "%s: %s", s.idle[i].Name, strings.Join(report.Found, ", "))
		}
		for _, note := range report.Notes {
			if !said[note] {
				said[note] = true
				s.Say("warning", "%s: %s", s.idle[i].Name, note)
			}
		}
	}
	return err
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
	here := host.ThisMachine()
	err := s.eachIdle(func(m *member) error {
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
		_ = s.stopPeers(context.WithoutCancel(ctx), s.run, s.idlePeers()) // err names the hosts that fail
		s.run.Ended = !s.resumes()
		s.run.Stopped = len(s.idle) == len(s.all) // or the next start would fetch what they had finished before
		return errors.Join(err, s.save(s.run))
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
