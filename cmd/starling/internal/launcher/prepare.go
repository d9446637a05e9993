package launcher

// This file prepares the hosts for the script.

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/node/checkpoint"
)

func (s *startup) script(m *member) host.Script {
	script := host.Script{Command: s.run.Command, Env: s.run.Env, Slow: m.Slow, GPU: m.GPU, Attach: !s.run.NoAttach}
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
	s.describeProject()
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

// serviceVariable matches the variables with which users log in to hubs and loggers, or choose a project there.
var serviceVariable = regexp.MustCompile(`^(HF_TOKEN|WANDB_(API_KEY|PROJECT|ENTITY)|MLFLOW_(TRACKING|EXPERIMENT)_\w+)$`)

func (s *startup) describeProject() {
	if s.files != nil {
		text := fmt.Sprintf("%d files, %s", s.files.Count(), checkpoint.Size(s.files.Bytes))
		if s.files.Count() == 1 {
			text = strings.Replace(text, "files", "file", 1)
		}
		if ignored := s.files.Ignored; len(ignored) > 0 {
			text += "; ignore files leave out " + abridge(ignored)
		}
		s.Say("project", "%s", text)
	}
	var flags []string
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if serviceVariable.MatchString(name) && !environ.List(s.run.Env).Has(name) {
			flags = append(flags, "--env "+name)
		}
	}
	if len(flags) > 0 && s.run.hasRemote() {
		s.Say("note", "the hosts do not get this shell's variables; if the script needs them, add %s",
			strings.Join(flags, " "))
	}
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
		sent, err := m.Copy(s.Root, s.files.Files)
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
