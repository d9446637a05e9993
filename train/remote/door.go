package remote

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/train/tensor"
)

// Config is what a door is opened with.
type Config struct {
	Socket string // path
	Memory string // folder of the buffers; empty: chosen
	// Run, Peer, Name and Seed are told to trainers.
	Run, Peer, Name string
	Seed            uint64
	// Log gets the figures that trainers report, in another goroutine.
	Log func(values map[string]float64)
	// Say tells people about trainers that were refused.
	Say func(format string, args ...any)
	// InPlace reports whether a model with that many parameters is trained in place, through Trainer.Open and Commit.
	// It is called in another goroutine. Nil means never.
	InPlace func(params int) bool
	// Spool is a directory for a large state that a trainer sends with its Bye. If it is empty, that state is held in
	// memory.
	Spool string
	// Result is the path at which a client may leave its final tensors. It also offers a last turn under every recipe.
	Result string
}

// Door is a socket at which one trainer at a time attaches.
type Door struct {
	config   Config
	listener *net.UnixListener
	trainers chan *Trainer
	closed   chan struct{}
	unfit    atomic.Bool // the last trainer that came
	once     sync.Once
	guests   sync.WaitGroup // those who have not yet attached, and run

	mu       sync.Mutex
	want     []tensor.Spec   // the model of the run; nil: not known yet
	identity tensor.Identity // of that model
	current  *Trainer        // attached, or about to be; it may have ended
}

// maxSocket is the length of a path that every system has room for in an address.
const maxSocket = 103

// Open begins to listen. A socket that a killed agent left is replaced; only the owner of this process
// can connect.
func Open(c Config) (*Door, error) {
	if len(c.Socket) > maxSocket {
		return nil, fmt.Errorf("socket %s: the path has %d characters, and a socket's at most %d: set worker.socket",
			c.Socket, len(c.Socket), maxSocket)
	}
	if err := vacant(c.Socket); err != nil {
		return nil, err
	}
	// The socket is made in a folder that nobody else may enter, and moved once nobody else may connect.
	private, err := os.MkdirTemp(filepath.Dir(c.Socket), ".s")
	if err != nil {
		return nil, fmt.Errorf("socket %s: %w", c.Socket, err)
	}
	defer os.Remove(private)
	made := filepath.Join(private, "s")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: made, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("socket %s: %w: its file system may not support sockets: set worker.socket", c.Socket, err)
	}
	listener.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(made, 0o600), os.Rename(made, c.Socket)); err != nil {
		return nil, errors.Join(fmt.Errorf("socket %s: %w: set worker.socket to a path on a local disk", c.Socket, err),
			listener.Close(), os.RemoveAll(private))
	}
	d := &Door{config: c, listener: listener, trainers: make(chan *Trainer), closed: make(chan struct{})}
	sweep(folderOf(c.Memory))
	d.guests.Add(1)
	go d.run()
	return d, nil
}

// vacant tells whether a path can be used for a socket: nothing is there, or a socket without an owner.
func vacant(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	if info.Mode()&fs.ModeSocket == 0 {
		return fmt.Errorf("socket %s: a file of that name is there: move it, or name another path in worker.socket", path)
	}
	if conn, err := net.Dial("unix", path); err == nil {
		_ = conn.Close() // it said that somebody is there
		return fmt.Errorf("socket %s: %w: stop it, or set worker.socket", path, ErrInUse)
	}
	return nil
}

// ErrInUse says that another agent listens at a socket.
var ErrInUse = errors.New("another agent listens there")

// Want fixes the model: trainers with another one are refused.
func (d *Door) Want(model []tensor.Spec) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.want = model
}

// WantIdentity completes Want with the model's base and settings. Call it first.
func (d *Door) WantIdentity(id tensor.Identity) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.identity = id
}

// Unfit tells whether the last trainer that came was refused for what it is, or left for that: it would be again.
func (d *Door) Unfit() bool { return d.unfit.Load() }

// Trainers gives every trainer that has attached, in the agent's turn and with its initial parameters.
func (d *Door) Trainers() <-chan *Trainer { return d.trainers }

// errClosed is what trainers are told when the door closes.
var errClosed = errors.New("closed by the agent")

// Close stops listening and ends the trainer that is attached. No file of one that was about to attach is left.
func (d *Door) Close() error {
	defer d.guests.Wait()
	d.once.Do(func() { close(d.closed) })
	err := errors.Join(d.listener.Close(), os.Remove(d.config.Socket))
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		d.current.Close()
	}
	return err
}

func (d *Door) run() {
	defer d.guests.Done()
	for {
		conn, err := d.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond) // out of file descriptors: others will be closed
			continue
		}
		d.guests.Add(1)
		go func() {
			defer d.guests.Done()
			if err := d.receive(conn); err != nil && !errors.Is(err, errClosed) {
				d.config.Say("trainer    refused: %v", err)
			}
		}()
	}
}

// patience bounds the wait for the first message.
const patience = 10 * time.Second

// receive attaches a trainer. The error is for people; the trainer has been told.
func (d *Door) receive(conn net.Conn) error {
	l := newLink(conn, d.config.Log, &d.unfit)
	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-d.closed:
			_ = l.end(errClosed)
		case <-over:
		}
	}()
	_ = conn.SetReadDeadline(time.Now().Add(patience)) // a connection that is closed fails to be read
	m, err := Read(l.in, 0)
	_ = conn.SetReadDeadline(time.Time{})
	if err != nil {
		var own *Error
		err = l.end(err)
		if errors.As(err, &own) {
			return err
		}
		return nil // somebody who looks whether anybody is there
	}
	t := &Trainer{link: l, hello: m}
	if err = d.welcome(t); err != nil {
		return errors.Join(err, t.Release())
	}
	select {
	case d.trainers <- t:
		return nil
	case <-d.closed:
		return t.Release()
	}
}

// welcome tells a trainer where its parameters belong, and waits until they are there.
func (d *Door) welcome(t *Trainer) error {
	err := d.admit(t)
	var own *Error
	d.unfit.Store(errors.As(err, &own) && (own.Code == CodeModel || own.Code == CodeVersion))
	if err != nil {
		return t.link.end(err) // whereupon its process may end at once
	}
	welcome := Message{
		Kind: "welcome", Run: d.config.Run, Peer: d.config.Peer, Name: d.config.Name, Seed: d.config.Seed,
		Bytes: t.layout.Bytes, Offsets: t.layout.Offsets, Path: t.memory.path, InPlace: t.inPlace,
		Export: t.hello.Export, Described: len(t.hello.Base) > 0,
	}
	welcome.Result = d.config.Result
	if t.slot != nil {
		welcome.Bytes, welcome.Offsets = slotBytes, nil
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

// begin takes note of what a trainer starts from.
func (t *Trainer) begin() error {
	if t.hello.Parameters == Sent && !t.fresh && !t.inPlace {
		return t.link.end(refuse(CodeMessage, "the first step has no parameters: %d bytes are wanted", t.layout.Bytes))
	}
	t.fresh = true
	return t.memory.hide()
}

// admit checks what a trainer declares and makes room for its parameters.
func (d *Door) admit(t *Trainer) error {
	m := &t.hello
	switch {
	case m.Kind != "attach":
		return refuse(CodeMessage, "the first message is %.20q: send attach", m.Kind)
	case m.Version != Version:
		return refuse(CodeVersion, "the trainer speaks version %d of the protocol and this agent %d: upgrade the older",
			m.Version, Version)
	case m.Parameters != Shared && m.Parameters != Copied && m.Parameters != Sent:
		return refuse(CodeMessage, "parameters %.20q: known are shared, copied, sent", m.Parameters)
	}
	if err := errors.Join(tensor.Check(m.Tensors), m.Validate(m.Tensors)); err != nil {
		return refuse(CodeModel, "%v", err)
	}
	if err := d.enter(t); err != nil {
		return err
	}
	t.layout = tensor.NewLayout(m.Tensors)
	t.link.limit = maxState + t.layout.Bytes // a goodbye may have both
	t.link.spool = d.config.Spool
	t.window = tensor.NewWindow(t.layout, d.config.Seed^uint64(crc32.ChecksumIEEE([]byte(d.config.Peer))))
	if d.config.InPlace != nil && d.config.InPlace(t.layout.Params) {
		t.inPlace = m.InPlace
	}
	return d.allocate(t)
}

// allocate makes the memory of a trainer: a buffer for the model, or a slot.
func (d *Door) allocate(t *Trainer) error {
	size := t.layout.Bytes
	if t.inPlace && t.hello.Parameters != Shared {
		size, t.slot = slotBytes, &slot{link: t.link, layout: t.layout}
	}
	if t.hello.Parameters == Sent {
		if t.slot == nil {
			t.link.sentBytes = size
		}
		t.memory = &memory{buffer: make([]byte, t.link.sentBytes)}
		return nil
	}
	var err error
	if t.memory, err = newMemory(folderOf(d.config.Memory), size, d.closed); err != nil {
		return refuse(CodeMemory, "no room to share parameters: %v: free some, or set worker.memory to another folder", err)
	}
	if t.slot != nil {
		t.slot.shared = t.memory.buffer
	}
	return nil
}

// enter makes a trainer the one that is attached.
func (d *Door) enter(t *Trainer) error {
	d.mu.Lock()
	before, want, identity := d.current, d.want, d.identity
	d.mu.Unlock()
	if want != nil {
		if diff := d.match(&t.hello, want, identity); diff != "" {
			return refuse(CodeModel, "the model differs from that of the run: %s: change the model in the training "+
				"script, or start anew with --fresh", diff)
		}
	}
	if before != nil {
		select {
		case <-before.link.ended:
		case <-time.After(time.Second): // a process that died a moment ago may not have been noticed
			return refuse(CodeBusy, "trainer %s is attached to this agent: stop it, or give this one an agent of its own "+
				"by STARLING_SOCKET", before)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != before {
		return refuse(CodeBusy, "trainer %s has just attached to this agent", d.current)
	}
	d.current = t
	return nil
}
