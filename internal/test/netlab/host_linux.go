package netlab

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-ml/starling/internal/subprocess"
)

// A Host is a machine with one agent, which has the configuration that starling init writes.
type Host struct {
	device

	Name string
	Kind Kind
	Dir  string // the agent's working directory
	ID   string // the agent's peer ID

	resolves bool // the host has its own /etc/hosts
	client   http.Client
	agent    *subprocess.Child // nil unless the agent should be running
}

var (
	peerLine      = regexp.MustCompile(`(?m)^peer +(\S+)`)
	listeningLine = regexp.MustCompile(`(?m)^listening +(\S+).*\n`)
)

func (l *Lab) newHost(name string, kind Kind, router *Router) *Host {
	l.t.Helper()
	h := &Host{Name: name, Kind: kind, Dir: l.t.TempDir(), device: l.newDevice(name, router)}
	h.client = http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: h.dial}}
	id := peerLine.FindStringSubmatch(h.Starling("init", "lab"))
	if id == nil {
		l.t.Fatal("starling init printed no peer ID")
	}
	h.ID = id[1]
	l.hosts = append(l.hosts, h)
	l.t.Cleanup(func() {
		if l.t.Failed() {
			l.t.Log(h.report())
		}
		h.client.CloseIdleConnections()
		if h.agent != nil {
			h.Stop(syscall.SIGKILL)
		}
	})
	return h
}

func (h *Host) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = h.try(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// SortIDs exchanges the keys of hosts that have not started, so that their peer IDs ascend. Their order is then that
// of the graph's vertices.
func SortIDs(hosts ...*Host) {
	var ids []string
	keys := map[string][]byte{}
	for _, h := range hosts {
		ids, keys[h.ID] = append(ids, h.ID), h.read("agent.key")
	}
	slices.Sort(ids)
	for i, h := range hosts {
		h.ID = ids[i]
		h.do(func() error { return os.WriteFile(filepath.Join(h.Dir, "agent.key"), keys[h.ID], 0o600) })
	}
}

func (h *Host) command(args ...string) *exec.Cmd {
	cmd := exec.Command(h.lab.binary, args...)
	cmd.Dir = h.Dir
	return cmd
}

// Starling runs a command of starling on the host and returns its output. The command must succeed.
func (h *Host) Starling(args ...string) string {
	h.t.Helper()
	var output strings.Builder
	cmd := h.command(args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	subprocess.SetGroup(cmd, subprocess.Kill)
	if err := h.try(cmd.Run); err != nil {
		h.t.Fatalf("%s: %s: %v\n%s", h.Name, cmd, err, &output)
	}
	return output.String()
}

// Start runs starling up with the given flags. Unless they say otherwise, the agent takes two steps a second and is
// otherwise idle.
func (h *Host) Start(flags ...string) {
	h.t.Helper()
	output, err := os.OpenFile(filepath.Join(h.Dir, "output"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		h.t.Fatal(err)
	}
	defer output.Close()
	cmd := h.command(append([]string{
		"up", "--name", h.Name, "--set", "worker.compute.step=500ms", "--set", "train.eval_every=0s",
		"--set", "observe.events.file=events.jsonl", "--set", "observe.events.level=step",
	}, flags...)...)
	cmd.Stdout, cmd.Stderr = output, output
	h.do(func() (err error) {
		h.agent, err = subprocess.Start(cmd, subprocess.Options{OnParentExit: subprocess.Kill})
		return err
	})
}

// Signal sends a signal to the agent.
func (h *Host) Signal(signal syscall.Signal) {
	h.t.Helper()
	if err := h.agent.Signal(signal); err != nil {
		h.t.Fatalf("%s: %v", h.Name, err)
	}
}

// Stop sends a signal to the agent and waits until it has exited.
func (h *Host) Stop(signal syscall.Signal) {
	h.t.Helper()
	if !h.crashed() {
		h.Signal(signal)
	}
	select {
	case <-h.agent.Done():
		h.agent = nil
	case <-time.After(h.lab.Patience):
		h.t.Fatalf("%s: the agent still runs %v after the signal %q", h.Name, h.lab.Patience, signal)
	}
}

// Finish waits until the agent exits by itself. It must succeed.
func (h *Host) Finish() {
	h.t.Helper()
	select {
	case <-h.agent.Done():
	case <-time.After(h.lab.Patience):
		h.t.Fatalf("%s: the agent has not finished within %v", h.Name, h.lab.Patience)
	}
	err := h.agent.Wait()
	h.agent = nil
	if err != nil {
		h.t.Fatalf("%s: the agent has ended with %v", h.Name, err)
	}
}

// crashed reports whether the agent has exited without a call of Stop.
func (h *Host) crashed() bool { return h.agent != nil && h.agent.Exited() }

// Listening waits for the first address that the agent prints, and returns it.
func (h *Host) Listening() (addr string) {
	h.t.Helper()
	h.lab.Wait(h.Name+" listens", func() error {
		match := listeningLine.FindSubmatch(h.read("output"))
		if match == nil {
			return fmt.Errorf("%s has printed no address", h.Name)
		}
		addr = string(match[1])
		return nil
	})
	return addr
}

// read returns a file of the agent, or nil if it does not exist.
func (h *Host) read(name string) []byte {
	text, err := os.ReadFile(filepath.Join(h.Dir, name))
	if err != nil && !os.IsNotExist(err) {
		h.t.Error(err)
	}
	return text
}

// State is the part of an agent's state that concerns the network. It is decoded here, not by package observe, so
// that the lab depends only on the documented JSON.
type State struct {
	Round  int
	Step   int
	Degree int      // the number of neighbours in the agent's graph
	Peers  []Member // including the agent itself
}

// A Member is what an agent knows about a member of its run.
type Member struct {
	Peer, Name string
	Neighbour  bool // a link is up
	Path       string
	SentBytes  int `json:"sent_bytes"`
	Addrs      []string
}

// Member returns what the agent knows about the agent on h, or the zero Member.
func (s State) Member(h *Host) Member {
	for _, m := range s.Peers {
		if m.Peer == h.ID {
			return m
		}
	}
	return Member{}
}

// State asks the agent for its state.
func (h *Host) State() (State, error) {
	var s State
	response, err := h.client.Get("http://127.0.0.1:7777/api/v1/state")
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&s)
	}
	if err != nil {
		return s, fmt.Errorf("%s: %w", h.Name, err)
	}
	return s, nil
}

// An Event is a line of an agent's event log.
type Event struct {
	Time         time.Time `json:"ts"`
	Kind         string    `json:"ev"`
	Peer         string    `json:"p"`
	Loss         float64   // of a step
	Up           bool      // of a link
	Path, Reason string    // of a link
	ID, Text     string    // of a warning
	Used         []struct {
		Peer  string  `json:"p"`
		Age   float64 `json:"age_s"` // since the estimate arrived
		Fresh bool    // it had not been mixed before
	} // of a mix
}

// Events returns the logged events of one kind, such as link, mix or warn.
func (h *Host) Events(kind string) []Event {
	var events []Event
	field := fmt.Appendf(nil, `"ev":%q`, kind)
	for line := range bytes.Lines(h.read("events.jsonl")) {
		var e Event
		if bytes.Contains(line, field) && json.Unmarshal(line, &e) == nil { // the last line may be incomplete
			events = append(events, e)
		}
	}
	return events
}

// report describes the agent for the log of a failed test.
func (h *Host) report() string {
	var b strings.Builder
	fmt.Fprintf(&b, "== %s (%s, %s)\n%s", h.Name, h.Kind, h.IP, h.read("output"))
	names := map[string]string{}
	for _, other := range h.lab.hosts {
		names[other.ID] = other.Name
	}
	for _, e := range h.Events("link") {
		fmt.Fprintf(&b, "link       %s %s up=%t %s%s\n", e.Time.Format("15:04:05.000"), names[e.Peer], e.Up, e.Path, e.Reason)
	}
	if s, err := h.State(); err == nil {
		for _, m := range s.Peers {
			fmt.Fprintf(&b, "member     %s neighbour=%t %s %v\n", names[m.Peer], m.Neighbour, m.Path, m.Addrs)
		}
	}
	return b.String()
}
