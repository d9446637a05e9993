package host

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/disk"
)

type server struct {
	in      *bufio.Reader
	out     io.Writer
	program string // the path of this executable
	place   Place

	files    []project.File // of the last plan
	needed   []int          // those that the client sends
	borrowed map[int]string // those that this host has, with their paths
	own      []project.File // see keepOwn
	roots    []string       // of the copy's packages, from the last check

	id       string // of the peer, from the last listen
	reserved []io.Closer
	udp      *net.UDPConn // among them, or nil

	then func() error // runs after the reply, to write what follows it
}

// Serve answers a Client until in ends.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	s := &server{in: bufio.NewReader(in), out: out, program: program}
	defer s.release()
	if _, err := fmt.Fprintf(out, "\n%s\n", Greeting); err != nil {
		return err
	}
	for {
		request, err := receive(s.in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		s.then = func() error { return nil }
		var reply message
		body, err := s.handle(ctx, request)
		if disk.Full(err) {
			err = fmt.Errorf("its disk is full (%w): %s", err, DiskAdvice)
		}
		if err != nil {
			reply.Error, body = err.Error(), nil
		}
		if err = cmp.Or(send(out, reply, body), s.then()); errors.Is(err, errStreamClosed) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// DiskAdvice is the next step for a host whose disk is full.
const DiskAdvice = "free some space, or choose a folder on another disk with --dir"

func (s *server) handle(ctx context.Context, m message) (any, error) {
	do := s.operations()[m.Op]
	switch {
	case m.Op == opMultiplex:
		s.then = func() error { return s.multiplex(ctx) }
		return struct{}{}, nil
	case s.place.Dir == "" && m.Op != opOpen:
		return nil, fmt.Errorf("%s before %s", m.Op, opOpen)
	case do == nil:
		return nil, fmt.Errorf("unknown operation %q", m.Op)
	}
	return do(ctx, m.Body)
}

// An operation returns the body of the reply to a request.
type operation func(context.Context, json.RawMessage) (any, error)

func (s *server) operations() map[string]operation {
	return map[string]operation{
		opOpen:       typed(s.open),
		opPlan:       typed(s.plan),
		opPut:        action(s.put),
		opInstall:    typed(s.install),
		opGPUs:       typed(s.gpus),
		opCheck:      typed(s.check),
		opListen:     typed(s.listen),
		opDial:       typed(s.dial),
		opMeasure:    typed(measure),
		opReserve:    typed(s.reserveTunnel),
		opStart:      typed(s.start),
		opRejoin:     action(func(ctx context.Context) error { return s.startKeeper(ctx, "--rejoin") }),
		opMinPeers:   typed(s.setMinPeers),
		opStop:       action(s.stop),
		opStatus:     typed(s.status),
		opExport:     typed(s.export),
		opCollect:    typed(s.collect),
		opWritten:    query(s.results),
		opSend:       typed(s.sendResults),
		opCheckpoint: query(s.sendCheckpoint),
		opRestore:    typed(s.restore),
		opAdopt:      typed(s.adopt),
		opFree:       action(func(context.Context) error { return s.place.runDir().freeMemory() }),
		opDelete:     action(s.deletePeer),
		opTunnel:     action(s.tunnel),
		opAccept:     typed(s.accept),
		opConnect:    typed(s.connect),
	}
}

func typed[Request, Reply any](f func(context.Context, Request) (Reply, error)) operation {
	return func(ctx context.Context, body json.RawMessage) (any, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		return f(ctx, request)
	}
}

func action(f func(context.Context) error) operation {
	return func(ctx context.Context, _ json.RawMessage) (any, error) { return nil, f(ctx) }
}

func query[Reply any](f func() (Reply, error)) operation {
	return func(context.Context, json.RawMessage) (any, error) { return f() }
}

// A Machine describes a host.
type Machine struct {
	// Identity is equal for two connections to one machine.
	Identity string `json:"identity"`
	Version  string `json:"version"` // of the program that serves
}

// ThisMachine describes the machine of this process.
func ThisMachine() Machine {
	name, _ := os.Hostname()         // the addresses suffice
	addrs, _ := net.InterfaceAddrs() // the name suffices
	return Machine{Identity: fmt.Sprint(name, addrs), Version: build.Version}
}

func (s *server) open(_ context.Context, p Place) (_ Machine, err error) {
	for _, path := range []*string{&p.Dir, &p.Folder, &p.Venv, &p.Sibling} {
		if *path == "" {
			continue
		}
		if *path, err = Absolute(*path); err != nil {
			return Machine{}, err
		}
	}
	if p.Dir == "" || !filepath.IsLocal(p.Run) {
		return Machine{}, fmt.Errorf("invalid folder %q or run %q", p.Dir, p.Run)
	}
	s.place = p
	return ThisMachine(), nil
}

// Absolute is filepath.Abs that also expands a leading ~, since no shell sees the path.
func Absolute(path string) (string, error) {
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return filepath.Abs(path)
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, path[1:]), err
}

// workDir returns the script's working directory.
func (s *server) workDir() string {
	return cmp.Or(s.place.Folder, filepath.Join(s.place.Dir, copyDir))
}

// WriteJSON is WritePrivate for the JSON of a value.
func WriteJSON(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return WritePrivate(name, text)
}

// WritePrivate replaces a file with one that only its owner can read. Several processes may write it at once.
func WritePrivate(name string, content []byte) error {
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return disk.Commit(file, name, errors.Join(err, disk.Sync(file)))
}

// ReadJSON decodes a file into value.
func ReadJSON(name string, value any) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}
