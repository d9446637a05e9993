package remote

import (
	"bufio"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
)

func vector(size int) []tensor.Spec {
	return []tensor.Spec{{Name: "w", Shape: []int{size}, Type: tensor.F32}}
}

// attach connects a client and returns both sides after the first turn of the agent began.
func attach(t testing.TB, d *Listener, mode string, model []tensor.Spec) (*Client, *Trainer) {
	t.Helper()
	c, err := Attach(d.config.Socket, mode, model)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // some tests close it themselves
	turned := make(chan error, 1)
	go func() {
		_, err := c.Turn(0, 0)
		turned <- err
	}()
	trainer := <-d.Trainers()
	t.Cleanup(func() {
		if err := trainer.Release(); err != nil {
			t.Error(err)
		}
	})
	if err := trainer.Go(Place{}); err != nil {
		t.Fatal(err)
	}
	if err := <-turned; err != nil {
		t.Fatal(err)
	}
	return c, trainer
}

// What a trainer does wrong ends it with an error that says what to change, and the next one is welcome.
func TestTrainersThatAreRefused(t *testing.T) {
	t.Parallel()
	d := open(t, Config{})
	refused := func(want string, code Code, err error) {
		t.Helper()
		var own *Error
		if !errors.As(err, &own) || own.Code != code || !strings.Contains(own.Text, want) {
			t.Errorf("error %v, want %s: %s", err, code, want)
		}
	}
	_, err := Attach(d.config.Socket, "borrowed", vector(2))
	refused("use shared, copied or sent", CodeMessage, err)
	_, err = Attach(d.config.Socket, Shared, nil)
	refused("no tensor is averaged", CodeModel, err)

	c, trainer := attach(t, d, Shared, vector(2))
	_, err = Attach(d.config.Socket, Shared, vector(2))
	refused("stop it, or give this one an agent of its own", CodeBusy, err)

	d.RequireModel(trainer.Model().Specs)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	_, err = Attach(d.config.Socket, Shared, vector(3))
	refused(`"w" is [2] in the run and [3] in the trainer: change the model`, CodeModel, err)
	if _, err := trainer.Next(); err == nil || !strings.Contains(err.Error(), "is gone") {
		t.Errorf("error %v of a trainer that was closed", err)
	}
	attach(t, d, Sent, vector(2))
}

// A trainer that would fail again says so in its goodbye, also where the agent has asked for something else.
func TestATrainerThatWouldFailAgain(t *testing.T) {
	t.Parallel()
	d := open(t, Config{})
	leave := func(c *Client, why string, code Code) {
		t.Helper()
		if err := (Message{Kind: "bye", Why: why, Code: code}).Write(c.conn); err != nil {
			t.Fatal(err)
		}
	}
	left := func(want string, incompatible bool, err error) {
		t.Helper()
		var bye *Bye
		if !errors.As(err, &bye) || bye.Why != want || d.Incompatible() != incompatible {
			t.Errorf("error %v and incompatible %v, want a goodbye with %s and %v", err, d.Incompatible(), want, incompatible)
		}
	}
	c, trainer := attach(t, d, Copied, vector(2))
	leave(c, "another layer", CodeModel)
	_, err := trainer.Next()
	left("another layer", true, err)

	c, trainer = attach(t, d, Copied, vector(2))
	if err := (Message{Kind: "step"}).Write(c.conn); err != nil {
		t.Fatal(err)
	}
	if _, err := trainer.Next(); err != nil {
		t.Fatal(err)
	}
	leave(c, "another type", CodeModel)
	_, err = trainer.Params()
	left("another type", true, err)

	c, trainer = attach(t, d, Copied, vector(2))
	leave(c, "out of memory", "")
	_, err = trainer.Next()
	left("out of memory", false, err)
}

// What stays at a peer goes back to the next trainer as it was, so that has to have the same.
func TestKeptTensorsHaveToStay(t *testing.T) {
	t.Parallel()
	with := func(size int, dtype tensor.Number) []tensor.Spec {
		return append(vector(2), tensor.Spec{Name: "ids", Shape: []int{size}, Type: dtype, Policy: tensor.Keep})
	}
	d := open(t, Config{})
	d.RequireModel(with(3, "U8"))
	for want, model := range map[string][]tensor.Spec{
		`"ids" is [3] U8 in the run and [4] U8 in the trainer`:  with(4, "U8"),
		`"ids" is [3] U8 in the run and [3] I16 in the trainer`: with(3, "I16"),
		`"ids" is [3] U8 in the run and missing in the trainer`: vector(2),
	} {
		if _, err := Attach(d.config.Socket, Shared, model); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
	attach(t, d, Shared, with(3, "U8"))
}

// raw says something to the agent as no client would, and returns the answer.
func raw(t *testing.T, d *Listener, bytes []byte, more ...Message) Message {
	t.Helper()
	conn, err := net.Dial("unix", d.config.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(bytes); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	for _, m := range more {
		m.Write(conn) // fails if the agent refuses the header before the blob is written
		if m.Kind == "attach" {
			if _, err := Read(in, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	m, err := Read(in, 0)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestMessagesThatAreRefused(t *testing.T) {
	t.Parallel()
	d := open(t, Config{})
	hello := Message{Kind: "attach", Version: Version, Parameters: Sent, Tensors: vector(2)}
	long := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(nil, maxBody+1), 0)
	first := Message{Kind: "step", Blob: make([]byte, 64)}
	for want, m := range map[string]Message{
		"a message of 4194305 bytes":             raw(t, d, long),
		`the first message is "step"`:            raw(t, d, nil, Message{Kind: "step"}),
		`"state" in the trainer's turn`:          raw(t, d, nil, hello, Message{Kind: "state"}),
		"the first step has no parameters":       raw(t, d, nil, hello, Message{Kind: "step"}),
		"parameters of 3 bytes: 64 are expected": raw(t, d, nil, hello, Message{Kind: "step", Blob: []byte("abc")}),
		"step in the agent's turn":               raw(t, d, nil, hello, first, Message{Kind: "step"}),
	} {
		if m.Code != CodeMessage || !strings.Contains(m.Text, want) {
			t.Errorf("answer %+v, want %s", m, want)
		}
	}
}

func TestSockets(t *testing.T) {
	t.Parallel()
	d := open(t, Config{})
	if _, err := Open(d.config); !errors.Is(err, ErrInUse) {
		t.Errorf("two agents at a socket: %v", err)
	}
	if info, err := os.Stat(d.config.Socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v, %v", info, err)
	}
	dir := t.TempDir()
	stale := filepath.Join(dir, "stale")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: stale, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	listener.SetUnlinkOnClose(false) // as when a process is killed
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Open(Config{Socket: stale, Say: t.Logf})
	if err != nil {
		t.Fatalf("a socket that was left over: %v", err)
	}
	if err := again.Close(); err != nil {
		t.Error(err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		file: "a file with that name exists", filepath.Join(dir, "no", "s"): "no such file",
		filepath.Join(dir, strings.Repeat("x", 103)): "at most 103: set worker.socket",
	} {
		if _, err := Open(Config{Socket: path}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

// A folder without room is named, and the agent goes on.
func TestNoRoomForParameters(t *testing.T) {
	t.Parallel()
	d := open(t, Config{Memory: filepath.Join(t.TempDir(), "gone")})
	_, err := Attach(d.config.Socket, Shared, vector(2))
	var own *Error
	if !errors.As(err, &own) || own.Code != CodeMemory || !strings.Contains(own.Text, "set worker.memory") {
		t.Errorf("error %v", err)
	}
	attach(t, d, Sent, vector(2))
}

func TestAnAttachingTrainerIsToldThatItsAgentStops(t *testing.T) {
	t.Parallel()
	d := open(t, Config{})
	c, err := Attach(d.config.Socket, Shared, vector(2))
	check(t, err)
	defer c.Close()
	turned := make(chan error, 1)
	go func() {
		_, err := c.Turn(0, 0)
		turned <- err
	}()
	trainer := <-d.Trainers()
	trainer.Dismiss()
	if refusal, ok := errors.AsType[*Error](<-turned); !ok || refusal.Code != codeStopped {
		t.Errorf("the trainer has got %v", refusal)
	}
	check(t, trainer.Release())
}
