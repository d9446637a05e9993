package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// A log is the launcher's copy of a peer's output.
type log struct {
	path string
	next host.Offsets
}

func (l *Launcher) openLog(peer string) *log {
	g := &log{path: l.path("logs", peer+".log"), next: host.Offsets{Printed: -1}}
	if info, err := os.Stat(g.path); err == nil {
		g.next.Output = info.Size()
	}
	return g
}

// align moves the copy aside if the host has lost its output. The offsets would otherwise skip the new output.
func (g *log) align(status host.Status) {
	if status.Next.Output < g.next.Output {
		_ = os.Rename(g.path, fmt.Sprintf("%s.%d", g.path, time.Now().Unix())) // the run does not depend on it
	}
}

// poll returns the peer's status and stores its new output. It writes at the offset that the host has, so that
// several commands can do so at once. If the file cannot be written, a later command copies the output again.
func (g *log) poll(s *session) (host.Status, error) {
	timeout := time.AfterFunc(answerTimeout, s.close) // as when the host's disk hangs
	status, err := s.Status(g.next)
	timeout.Stop()
	if err != nil {
		return status, err
	}
	if len(status.Output) > 0 {
		if file, err := os.OpenFile(g.path, os.O_WRONLY|os.O_CREATE, 0o600); err == nil {
			if info, err := file.Stat(); err == nil && info.Size() >= g.next.Output {
				_, _ = file.WriteAt(status.Output, g.next.Output)
			}
			_ = file.Close()
		}
	}
	g.next = status.Next
	return status, nil
}

// Logs writes a peer's output to w. With follow it continues until the peer ends. If the host does not answer, it
// writes the launcher's copy and returns the error.
func (l *Launcher) Logs(ctx context.Context, r *Run, p Peer, follow bool, w io.Writer) error {
	g := l.openLog(p.Name)
	if file, err := os.Open(g.path); err == nil {
		_, err = io.CopyN(w, file, g.next.Output)
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return l.with(ctx, r, p, func(s *session) error {
		for {
			status, err := g.poll(s)
			if err == nil {
				_, err = w.Write(status.Output)
			}
			if err != nil || !status.More && (!follow || status.Phase != host.Running) {
				return err
			}
			if !status.More {
				time.Sleep(pollInterval)
			}
		}
	})
}

// lines splits a stream into lines as a terminal would show them: a progress bar leaves only its last state.
type lines struct{ partial string }

const maxLineLength = 4096

func (s *lines) add(text []byte) (complete []string) {
	complete = strings.Split(s.partial+string(text), "\n")
	for i, line := range complete {
		line = line[strings.LastIndex(strings.TrimRight(line, "\r"), "\r")+1:]
		complete[i] = line[:min(len(line), maxLineLength)]
	}
	s.partial = complete[len(complete)-1]
	return complete[:len(complete)-1]
}
