package remote

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/train/tensor"
)

// line is a line of a conversation; testdata/README.md explains the fields.
type line struct {
	About  string
	For    string
	From   string
	Body   map[string]any
	Blob   string
	Values map[string][]any
	Hex    string
	Error  string
}

func lines(t testing.TB, file string) []line {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var list []line
	for row := range bytes.Lines(text) {
		var l line
		if err := json.Unmarshal(row, &l); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		list = append(list, l)
	}
	return list
}

// message is what a line says, with any value where it says "?".
func (l line) message(t testing.TB) Message {
	t.Helper()
	body := map[string]any{}
	for k, v := range l.Body {
		if v != "?" {
			body[k] = v
		}
	}
	text, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	var m Message
	if err := json.Unmarshal(text, &m); err != nil {
		t.Fatal(err)
	}
	if m.Blob, err = hex.DecodeString(l.Blob); err != nil {
		t.Fatal(err)
	}
	return m
}

// compare tells how a message differs from its line.
func (l line) compare(m Message) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	var got map[string]any
	if err := json.Unmarshal(text, &got); err != nil {
		return err
	}
	for k, want := range l.Body {
		if want != "?" && want != false && !reflect.DeepEqual(got[k], want) {
			return fmt.Errorf("%s is %v, want %v in %v", k, got[k], want, l.Body)
		}
	}
	if blob := hex.EncodeToString(m.Blob); blob != l.Blob {
		return fmt.Errorf("%s has the blob %q, want %q", m.Kind, blob, l.Blob)
	}
	return nil
}

// values writes the elements of a line to the tensors of a buffer, or compares them.
func (l line) values(layout tensor.Layout, of func(i int) []byte, write bool) error {
	for i, s := range layout.Specs {
		want := make([]float32, s.Size())
		for i, v := range l.Values[s.Name] {
			if _, err := fmt.Sscan(fmt.Sprint(v), &want[i]); err != nil {
				return err
			}
		}
		got := make([]float32, len(want))
		if write {
			s.Type.Write(of(i), want)
		} else if s.Type.Read(got, of(i)); !slices.Equal(got, want) {
			return fmt.Errorf("%s is %v, want %v after %v", s.Name, got, want, l.Body)
		}
	}
	return nil
}

func conversations(t *testing.T, side string, play func(*testing.T, []line)) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.jsonl")
	if err != nil || len(files) < 5 {
		t.Fatalf("files %q, %v", files, err)
	}
	for _, file := range files {
		if name := filepath.Base(file); name != "frames.jsonl" {
			t.Run(strings.TrimSuffix(name, ".jsonl"), func(t *testing.T) {
				t.Parallel()
				if all := lines(t, file); all[0].For == "" || all[0].For == side {
					play(t, all[1:])
				}
			})
		}
	}
}

// The client is driven by the trainer's lines and hears the agent's.
func TestClientInConversations(t *testing.T) {
	t.Parallel()
	conversations(t, "trainer", func(t *testing.T, all []line) {
		socket := filepath.Join(t.TempDir(), "s")
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		heard := make(chan error, 1)
		go func() { heard <- playAgent(t, listener, all) }()
		if err := drive(t, socket, all); err != nil {
			t.Error(err)
		}
		if err := <-heard; err != nil {
			t.Error(err)
		}
	})
}

// playAgent says the agent's lines and compares what the trainer says.
func playAgent(t *testing.T, listener net.Listener, all []line) error {
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	var layout tensor.Layout
	var shared *shm.Memory
	for _, l := range all {
		if l.From == "trainer" {
			m, err := Read(in, maxState)
			if err == nil {
				err = l.compare(m)
			}
			if err != nil {
				return err
			}
			if m.Kind == "attach" {
				layout = tensor.NewLayout(m.Tensors)
			}
			continue
		}
		m := l.message(t)
		if l.Body["path"] != nil {
			if shared, err = shm.New(t.TempDir(), m.Bytes, nil); err != nil {
				return err
			}
			m.Path = shared.Path
		}
		if m.Kind != "go" && l.Values != nil && shared != nil {
			of := func(i int) []byte { return layout.Of(i, shared.Buffer) }
			if err := l.values(layout, of, true); err != nil {
				return err
			}
		}
		if err := m.Write(conn); err != nil {
			return err
		}
	}
	return nil
}

// drive has a client say the trainer's lines and compares what it has after each answer.
func drive(t *testing.T, socket string, all []line) error {
	hello := all[0].message(t)
	c, err := Attach(socket, hello.Parameters, hello.Tensors)
	if err == nil {
		defer c.Close()
		c.State = func() []byte { return []byte{0xc0, 0xff, 0xee} }
	}
	for _, l := range all[1:] {
		m := l.message(t)
		if m.Kind == "bye" && (l.Blob == "" || m.Given) && c != nil {
			c.State = nil
		}
		switch {
		case m.Kind == "error":
			if want := string(m.Code); err == nil || !strings.Contains(fmt.Sprint(err), "the agent") {
				return fmt.Errorf("error %v, want %s", err, want)
			}
			return nil
		case err != nil:
			return err
		case m.Kind == "step":
			if err := l.values(c.layout, c.Tensor, true); err != nil {
				return err
			}
			loss := 0.0
			if m.Loss != nil {
				loss = *m.Loss
			}
			_, err = c.Turn(*m.Steps, loss)
		case m.Kind == "log":
			err = c.Log(m.Values)
		case m.Kind == "bye":
			err = c.Bye(m.Done, m.Why)
			c = &Client{conn: c.conn}
		case l.From == "agent" && l.Values != nil:
			err = l.values(c.layout, c.Tensor, false)
		}
	}
	return err
}

// The agent is driven by its own lines and hears the trainer's.
func TestAgentInConversations(t *testing.T) {
	t.Parallel()
	conversations(t, "agent", func(t *testing.T, all []line) {
		logs := make(chan map[string]float64, 1)
		d := open(t, Config{
			Run: "digits", Peer: "12D3", Name: "lab-pc", Seed: 7, Log: func(values map[string]float64) { logs <- values },
		})
		heard := make(chan error, 1)
		go func() { heard <- playTrainer(t, d.config.Socket, all) }()
		if all[1].Body["kind"] == "welcome" {
			if err := command(t, <-d.Trainers(), all[3:]); err != nil {
				t.Error(err)
			}
		}
		if err := <-heard; err != nil {
			t.Error(err)
		}
		for _, l := range all {
			if l.Body["kind"] == "log" && (<-logs)["accuracy"] != 0.75 {
				t.Error("the figures that were logged are others")
			}
		}
	})
}

func open(t testing.TB, c Config) *Listener {
	t.Helper()
	c.Socket = filepath.Join(t.TempDir(), "s")
	c.Say = t.Logf
	if c.Log == nil {
		c.Log = func(map[string]float64) {}
	}
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// playTrainer says the trainer's lines and compares what the agent says.
func playTrainer(t *testing.T, socket string, all []line) error {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	layout := tensor.NewLayout(all[0].message(t).Tensors)
	var shared *shm.Memory
	of := func(i int) []byte { return layout.Of(i, shared.Buffer) }
	for _, l := range all {
		if l.Body["kind"] == "wait" {
			continue // it comes when an answer takes seconds
		}
		if l.From == "trainer" {
			if l.Values != nil && shared != nil {
				err = l.values(layout, of, true)
			}
			if err == nil {
				err = l.message(t).Write(conn)
			}
			if err != nil {
				return err
			}
			continue
		}
		m, err := Read(in, maxState)
		if err == nil {
			err = l.compare(m)
		}
		if err == nil && l.Body["path"] != nil {
			shared, err = shm.Map(m.Path, m.Bytes)
		}
		if err == nil && shared != nil && l.Values != nil && all[0].Body["parameters"] == Shared {
			err = l.values(layout, of, false)
		}
		if err != nil {
			return err
		}
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return fmt.Errorf("after the last message: %w", err)
	}
	return nil
}

// command has the agent's side do what its lines say.
func command(t *testing.T, trainer *Trainer, all []line) error {
	defer func() {
		if err := trainer.Release(); err != nil {
			t.Error(err)
		}
	}()
	place := Place{}
	for _, l := range all {
		m := l.message(t)
		var err error
		switch {
		case l.From == "trainer" && (m.Kind == "step" || m.Kind == "bye"):
			_, err = trainer.Next()
			var bye *Bye
			if m.Kind == "bye" && asBye(err, &bye) {
				return nil
			}
		case m.Kind == "error":
			if _, err := trainer.Initial(); err == nil || !strings.Contains(err.Error(), `"w"`) {
				return fmt.Errorf("error %v, want the name of the tensor", err)
			}
			return nil
		case m.Kind == "save":
			state, failed := trainer.State()
			if err = failed; hex.EncodeToString(state) != "c0ffee" {
				return fmt.Errorf("state %x, %w", state, err)
			}
		case m.Kind == "restore":
			err = trainer.Restore(m.Step, m.Blob)
		case m.Place != nil:
			if m.Data != nil {
				place.Data = m.Data
			}
			place.Step, place.Round = m.Step, m.Round
			err = answer(trainer, l, m, place)
		}
		if err != nil {
			return fmt.Errorf("%v: %w", l.Body, err)
		}
	}
	return nil
}

// answer ends the agent's turn as a line says.
func answer(trainer *Trainer, l line, m Message, place Place) error {
	if m.Kind == "go" {
		return trainer.Go(place)
	}
	w := make([]float32, 2)
	for i, v := range l.Values["w"] {
		w[i] = float32(v.(float64))
	}
	if m.Kind == "stop" {
		return trainer.Stop(place, w, m.Why)
	}
	if err := trainer.SetParams(w); err != nil {
		return err
	}
	return trainer.Go(place)
}
