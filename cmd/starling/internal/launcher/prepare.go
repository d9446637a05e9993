package launcher

// This file prepares the hosts for the script.

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/node/checkpoint"
)

func (s *startup) script(m *member) host.Script {
	script := host.Script{Command: s.run.Command, Env: s.run.Env, Slow: m.Slow, GPU: m.GPU, Attach: !s.run.NoAttach}
	script.Seed = s.run.Seed
	script.Memory = m.Memory
	for _, p := range s.run.Peers {
		if p.Destination == m.Destination {
			script.Of++
		}
	}
	return script
}

// check copies the project to the peers, and checks that they can run the script.
func (s *startup) check(context.Context) error {
	if len(s.idle) == 0 {
		return nil
	}
	// From here on the hosts have the user's files, so a record must name their folders.
	if err := s.save(s.run); err != nil {
		return err
	}
	reports := make([]host.Report, len(s.idle))
	err := each(byHost(s.idle), func(group []*member) error {
		for _, m := range group { // in turn, so that the first one's upload and packages serve the others
			if err := s.provide(m); err != nil {
				return named(m.Name, m.cause(err))
			}
		}
		hasGPUs := s.assignGPUs(group)
		return each(group, func(m *member) (err error) {
			script := s.script(m)
			script.TryGPU = hasGPUs && m == group[0]
			reports[slices.Index(s.idle, m)], err = m.Check(script)
			return named(m.Name, m.cause(err))
		})
	})
	said := map[string]bool{}
	for i, report := range reports {
		if len(report.Found) > 0 {
			s.Say("checked", "%s: %s", s.idle[i].Name, strings.Join(report.Found, ", "))
		}
		for _, note := range report.Notes {
			if !said[note] {
				said[note] = true
				s.Say("warning", "%s: %s", abridge(s.having(note, reports)), note)
			}
		}
	}
	return err
}

// having returns the names of the peers whose reports have a note.
func (s *startup) having(note string, reports []host.Report) (names []string) {
	for i, report := range reports {
		if slices.Contains(report.Notes, note) {
			names = append(names, s.idle[i].Name)
		}
	}
	return names
}

const (
	// noticeableCopy is the size from which a copy may take long enough that the user wonders which host is slow.
	noticeableCopy = 10e6
	// installerPause is the least time between two lines of a host's installer.
	installerPause = 2 * time.Second
)

// provide gives a peer the project and its packages.
func (s *startup) provide(m *member) error {
	if m.Folder == "" {
		sent, err := m.Copy(s.Root, s.layoutOf(m).files)
		if err != nil {
			return err
		}
		if sent >= noticeableCopy {
			s.Say("copied", "%s to %s", checkpoint.Size(sent), m.Name)
		}
	}
	if !s.run.installs(*m.Peer) {
		return nil
	}
	began := time.Now()
	var printed time.Time
	err := m.Install(s.script(m), func(line string) {
		takesLong := strings.HasPrefix(line, "Installing") // pip prints nothing after it
		if takesLong || time.Since(printed) >= installerPause {
			printed = time.Now()
			s.Say("installing", "%s: %.100s", m.Name, line)
		}
	})
	if err == nil && !printed.IsZero() {
		s.Say("installed", "the requirements on %s in %s", m.Destination, time.Since(began).Round(time.Second))
	}
	return err
}
