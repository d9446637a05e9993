package remote

import (
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/train/tensor"
)

// Config configures a Listener.
type Config struct {
	Socket string // path of the Unix socket
	Memory string // folder for shared memory; empty selects a default
	// Run, Peer, Name and Seed are sent to each trainer in the welcome message.
	Run, Peer, Name string
	Seed            uint64
	// Log receives the figures that trainers report. It is called in another goroutine.
	Log func(values map[string]float64)
	// Say prints a message for the user, such as the reason for refusing a trainer.
	Say func(format string, args ...any)
	// InPlace reports whether a model with that many parameters is trained in place, through Trainer.Open and Commit.
	// It is called in another goroutine. Nil means never.
	InPlace func(params int) bool
	// Overlaps reports whether the agent would read such a model during steps. nil means that it never does.
	Overlaps func(params int) bool
	// Spool is a directory for a large state that a trainer sends with its Bye. If it is empty, that state is held in
	// memory.
	Spool string
	// Result is the path at which a client may leave its final tensors. It also offers a last turn under every recipe.
	Result string
	// Clocked says that the run has a clock, which every Place then carries.
	Clocked bool
	// Sharing says that the run's settings let its peers share batches.
	Sharing bool
	// Sums, if set, serves the connection on which a trainer submits gradients, until that ends.
	Sums func(io.Reader, io.Writer)
	// SkipsTurns lets a trainer report several shared steps in one turn, because the run ends at no step of its own.
	SkipsTurns bool
}

// Listener listens on a Unix socket, and accepts one trainer at a time.
type Listener struct {
	config       Config
	socket       *net.UnixListener
	trainers     chan *Trainer
	closed       chan struct{}
	incompatible atomic.Bool // see Incompatible
	once         sync.Once
	clients      sync.WaitGroup // counts the accept loop and the clients that have not yet attached

	mu       sync.Mutex
	want     []tensor.Spec   // the model of the run; nil until it is known
	identity tensor.Identity // of that model
	current  *Trainer        // attached, or about to be; it may have ended
}

// maxSocket is the longest socket path that all systems support.
const maxSocket = 103

// Open starts to listen. It replaces a socket that a killed agent left behind. Only the user who owns this process can
// connect.
func Open(c Config) (*Listener, error) {
	if len(c.Socket) > maxSocket {
		return nil, fmt.Errorf("socket %s: the path has %d characters, and a socket's at most %d: set worker.socket",
			c.Socket, len(c.Socket), maxSocket)
	}
	if err := checkIdle(c.Socket); err != nil {
		return nil, err
	}
	// Create the socket in a private folder, and move it only after restricting its permissions. The folder's name
	// is short, so that this path is no longer than the default one.
	folder := filepath.Dir(c.Socket)
	private := filepath.Join(folder, "."+rand.Text()[:6])
	if err := os.Mkdir(private, 0o700); err != nil {
		return nil, fmt.Errorf("socket %s: %w", c.Socket, err)
	}
	defer os.Remove(private)
	created := filepath.Join(private, "s")
	socket, err := net.ListenUnix("unix", &net.UnixAddr{Name: created, Net: "unix"})
	if excess := len(created) - maxSocket; err != nil && excess > 0 {
		return nil, fmt.Errorf("socket %s: its folder's path has %d characters, and may have at most %d: set worker.socket",
			c.Socket, len(folder), len(folder)-excess)
	}
	if err != nil {
		return nil, fmt.Errorf("socket %s: %w: its file system may not support sockets: set worker.socket", c.Socket, err)
	}
	socket.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(created, 0o600), os.Rename(created, c.Socket)); err != nil {
		return nil, errors.Join(fmt.Errorf("socket %s: %w: set worker.socket to a path on a local disk", c.Socket, err),
			socket.Close(), os.RemoveAll(private))
	}
	l := &Listener{config: c, socket: socket, trainers: make(chan *Trainer), closed: make(chan struct{})}
	shm.RemoveStale(shm.Folder(c.Memory))
	l.clients.Add(1)
	go l.run()
	return l, nil
}

// checkIdle returns an error unless path is unused, or is a socket on which no process listens.
func checkIdle(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	if info.Mode()&fs.ModeSocket == 0 {
		return fmt.Errorf("socket %s: a file with that name exists: move it, or name another path in worker.socket", path)
	}
	if conn, err := net.Dial("unix", path); err == nil {
		_ = conn.Close() // the connection was only a probe
		return fmt.Errorf("socket %s: %w: stop it, or set worker.socket", path, ErrInUse)
	}
	return nil
}

// ErrInUse means that another agent listens on the socket.
var ErrInUse = errors.New("another agent listens there")

// RequireModel sets the model of the run. Trainers with a different model are refused.
func (l *Listener) RequireModel(model []tensor.Spec) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.want = model
}

// RequireIdentity sets the frozen base and the settings that trainers must have. Call it before RequireModel.
func (l *Listener) RequireIdentity(id tensor.Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.identity = id
}

// Incompatible reports whether the latest trainer was refused, or left, because of its model or protocol version.
// Restarting such a trainer would fail in the same way.
func (l *Listener) Incompatible() bool { return l.incompatible.Load() }

// Trainers delivers each trainer that has attached. It is then the agent's turn, and the trainer has provided its
// initial parameters.
func (l *Listener) Trainers() <-chan *Trainer { return l.trainers }

// errClosed is the error of trainers whose connection the agent has closed.
var errClosed = errors.New("closed by the agent")

// Close stops listening and disconnects the attached trainer. It waits until trainers that were still attaching have
// released their files.
func (l *Listener) Close() error {
	defer l.clients.Wait()
	l.once.Do(func() { close(l.closed) })
	err := errors.Join(l.socket.Close(), os.Remove(l.config.Socket))
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current != nil {
		l.current.Close()
	}
	return err
}

func (l *Listener) run() {
	defer l.clients.Done()
	for {
		conn, err := l.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond) // probably out of file descriptors; retry later
			continue
		}
		l.clients.Go(func() {
			if err := l.receive(conn); err != nil && !errors.Is(err, errClosed) {
				l.config.Say("trainer    refused: %v", err) // the script then fails with this cause, or attaches in another way
			}
		})
	}
}

// attachTimeout bounds the wait for the first message.
const attachTimeout = 10 * time.Second

// receive attaches a trainer. An error is meant for the user, and has already been sent to the trainer.
func (l *Listener) receive(conn net.Conn) error {
	link := newLink(conn, l.config.Log, &l.incompatible)
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-l.closed:
			_ = link.end(errClosed)
		case <-done:
		}
	}()
	_ = conn.SetReadDeadline(time.Now().Add(attachTimeout)) // if the connection is closed, Read fails
	m, err := Read(link.in, 0)
	_ = conn.SetReadDeadline(time.Time{})
	if err != nil {
		err = link.end(err)
		if _, ok := errors.AsType[*Error](err); ok {
			return err
		}
		return nil // a probe, as from checkIdle
	}
	if m.Kind == "reader" {
		l.attachReader(link, m)
		return nil
	}
	if m.Kind == "sums" && l.config.Sums != nil {
		l.attachSums(link, m)
		return nil
	}
	t := &Trainer{link: link, hello: m}
	if err = l.welcome(t); err != nil {
		return errors.Join(err, t.Release())
	}
	select {
	case l.trainers <- t:
		return nil
	case <-l.closed:
		return t.Release()
	}
}

// welcome tells a trainer where to put its parameters, and waits until it has done so.
func (l *Listener) welcome(t *Trainer) error {
	err := l.admit(t)
	var refusal *Error
	l.incompatible.Store(errors.As(err, &refusal) && (refusal.Code == CodeModel || refusal.Code == CodeVersion))
	if err != nil {
		return t.link.end(err) // the trainer's process may exit as soon as it gets the error
	}
	if text := mismatch(&t.hello); text != "" {
		notice.Advice.Sayf(l.config.Say, "warning", "%s", text)
	}
	welcome := Message{
		Kind: "welcome", Run: l.config.Run, Peer: l.config.Peer, Name: l.config.Name, Seed: l.config.Seed,
		Bytes: t.layout.Bytes, Offsets: t.layout.Offsets, Path: t.memory.Path, InPlace: t.inPlace,
		Export: t.hello.Export, Described: len(t.hello.Base) > 0, Release: build.Version,
		Identity: tensor.Identity{Samples: t.hello.Samples},
	}
	welcome.Result, welcome.Clocked, welcome.Asynchronous = l.config.Result, l.config.Clocked, t.Asynchronous()
	welcome.Sharing = l.config.Sharing
	welcome.Sums = l.config.Sums != nil
	welcome.Audits = welcome.Sums
	welcome.SkipsTurns = l.config.SkipsTurns
	welcome.Reader = t.hello.Reader
	if t.slot != nil {
		welcome.Bytes, welcome.Offsets = t.slot.size, nil
	}
	if err := t.link.send(welcome); err != nil {
		return t.link.end(err)
	}
	if err := t.readExport(); err != nil {
		return t.link.end(err)
	}
	go t.link.listen()
	if _, err := t.Next(); err != nil {
		return err
	}
	return t.begin()
}

// begin records that the trainer has provided its initial parameters.
func (t *Trainer) begin() error {
	if t.hello.Parameters == Sent && !t.fresh && !t.inPlace {
		return t.link.end(refuse(CodeMessage, "the first step has no parameters: %d bytes are expected", t.layout.Bytes))
	}
	t.fresh = true
	return t.memory.Unlink()
}

// admit validates a trainer's attach message and allocates memory for its parameters.
func (l *Listener) admit(t *Trainer) error {
	m := &t.hello
	switch {
	case m.Kind != "attach":
		return refuse(CodeMessage, "the first message is %.20q: send attach", m.Kind)
	case m.Version != Version:
		return refuse(CodeVersion, "the trainer speaks version %d of the protocol and this agent %d: upgrade the older",
			m.Version, Version)
	case m.Parameters != Shared && m.Parameters != Copied && m.Parameters != Sent:
		return refuse(CodeMessage, "parameters %.20q: use shared, copied or sent", m.Parameters)
	}
	if err := errors.Join(tensor.Check(m.Tensors), m.Validate(m.Tensors)); err != nil {
		return refuse(CodeModel, "%v", err)
	}
	if err := l.setCurrent(t); err != nil {
		return err
	}
	t.layout = tensor.NewLayout(m.Tensors)
	t.link.limit = maxState + t.layout.Bytes // a bye may carry both the parameters and the state
	t.link.spool = l.config.Spool
	t.window = tensor.NewWindow(t.layout, l.config.Seed^uint64(crc32.ChecksumIEEE([]byte(l.config.Peer))))
	if l.config.InPlace != nil && l.config.InPlace(t.layout.Params) {
		t.inPlace = m.InPlace
	}
	overlaps := t.inPlace && l.config.Overlaps != nil && l.config.Overlaps(t.layout.Params)
	m.Reader = m.Reader && overlaps && m.Parameters == Copied
	return l.allocate(t)
}

// allocate creates the memory of a trainer: a buffer for the model, or a slot.
func (l *Listener) allocate(t *Trainer) error {
	size := t.layout.Bytes
	if t.inPlace && t.hello.Parameters != Shared {
		t.slot = newSlot(t)
		size = t.slot.size
	}
	if t.hello.Parameters == Sent {
		if t.slot == nil {
			t.link.sentBytes = size
		}
		t.memory = &shm.Memory{Buffer: make([]byte, t.link.sentBytes)}
		return nil
	}
	var err error
	if t.memory, err = shm.New(shm.Folder(l.config.Memory), size, l.closed); err != nil {
		return refuse(CodeMemory, "no room to share parameters: %v: free some, or set worker.memory to another folder", err)
	}
	if t.slot != nil {
		t.slot.shared = t.memory.Buffer
	}
	return nil
}

// setCurrent makes t the attached trainer, unless its model differs or another trainer is attached.
func (l *Listener) setCurrent(t *Trainer) error {
	l.mu.Lock()
	previous, want, identity := l.current, l.want, l.identity
	l.mu.Unlock()
	if want != nil {
		if diff := l.match(&t.hello, want, identity); diff != "" {
			return refuse(CodeModel, "the model differs from that of the run: %s: change the model in the training "+
				"script, or start anew with --fresh", diff)
		}
	}
	if previous != nil {
		select {
		case <-previous.link.ended:
		case <-time.After(time.Second): // allow time to notice a trainer that has just died
			return refuse(CodeBusy, "trainer %s is attached to this agent: stop it, or give this one an agent of its own "+
				"by STARLING_SOCKET", previous)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current != previous {
		return refuse(CodeBusy, "trainer %s has just attached to this agent", l.current)
	}
	l.current = t
	return nil
}
