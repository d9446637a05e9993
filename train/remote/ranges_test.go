package remote

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pair is a client and the agent's side of it, for a model that is trained in place.
type pair struct {
	*Trainer
	client *Client
	done   chan error // of the client's call that is in progress
}

// connect returns a pair in the client's turn.
func connect(t testing.TB, hello Message) pair {
	t.Helper()
	d := open(t, Config{InPlace: func(int) bool { return true }, Spool: t.TempDir()})
	c, err := dial(d.config.Socket, hello)
	check(t, err)
	p := pair{client: c, done: make(chan error, 1)}
	go p.turn(0)
	p.Trainer = <-d.Trainers()
	t.Cleanup(func() {
		_ = c.Close() // some tests have closed it
		check(t, p.Release())
	})
	p.endTurn(t)
	return p
}

func (p pair) turn(steps int) {
	_, err := p.client.Turn(steps, 0)
	p.done <- err
}

func (p pair) beginTurn(t testing.TB) {
	t.Helper()
	go p.turn(1)
	_, err := p.Next()
	check(t, err)
}

func (p pair) endTurn(t testing.TB) {
	t.Helper()
	check(t, p.Go(Place{}))
	check(t, <-p.done)
}

// everyClient runs a test in each memory mode, with and without the in-place extension.
func everyClient(t *testing.T, model []tensor.Spec, test func(*testing.T, pair)) {
	t.Helper()
	for _, mode := range []string{Shared, Copied, Sent} {
		for _, inPlace := range []bool{false, true} {
			t.Run(fmt.Sprint(mode, " ", inPlace), func(t *testing.T) {
				t.Parallel()
				test(t, connect(t, Message{Parameters: mode, Tensors: model, InPlace: inPlace}))
			})
		}
	}
}

func noise(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestRangesLongerThanTheSlot(t *testing.T) {
	t.Parallel()
	model := []tensor.Spec{
		{Name: "a", Shape: []int{4}, Type: tensor.BF16},
		{Name: "b", Shape: []int{slotBytes + 3}, Type: "U8", Policy: tensor.Frozen},
		{Name: "c", Shape: []int{slotBytes/4 + 5}, Type: tensor.F32},
		{Name: "d", Shape: []int{2}, Type: tensor.F64},
	}
	frozen, before := noise(slotBytes+3), make([]float32, tensor.NewLayout(model).Params)
	for i := range before {
		before[i] = float32(i % 251)
	}
	hi, after := len(before)-1, slices.Clone(before)
	slices.Reverse(after[1:hi])
	everyClient(t, model, func(t *testing.T, p pair) {
		own := p.client.own
		if own == nil {
			own = p.client.memory.Buffer
		} else if p.inPlace && len(p.memory.Buffer) > slotBytes {
			t.Errorf("the agent has a buffer of %d bytes", len(p.memory.Buffer))
		}
		p.layout.Write(own, before)
		p.beginTurn(t)
		x, err := p.Open(1, hi)
		if check(t, err); !slices.Equal(x, before[1:hi]) {
			t.Error("Open returned other values than the client's")
		}
		copy(x, after[1:])
		check(t, p.Commit(1, x))
		check(t, p.SetKept(frozen))
		if kept, err := p.Kept(); err != nil || !bytes.Equal(kept, frozen) {
			t.Errorf("Kept differs from SetKept: %v", err)
		}
		p.endTurn(t)
		if !slices.Equal(p.layout.Read(own, nil), after) || !bytes.Equal(p.client.Tensor(1), frozen) {
			t.Error("the client has other values than the agent wrote")
		}
	})
}

func TestChangedSpansAreJoined(t *testing.T) {
	t.Parallel()
	p := connect(t, Message{Parameters: Shared, Tensors: vector(20), InPlace: true})
	for _, lo := range []int{0, 5} {
		p.beginTurn(t)
		for _, r := range [][2]int{{10, 12}, {2, 6}, {0, 2}, {3, 4}} {
			x, err := p.Open(lo+r[0], lo+r[1])
			check(t, errors.Join(err, p.Commit(lo+r[0], x)))
		}
		want := []tensor.Span{{Start: lo, Count: 6}, {Start: lo + 10, Count: 2}}
		if m := p.answer("go", Place{}); m.Kind != "changed" || !slices.Equal(m.Spans, want) {
			t.Errorf("%s with %v, want %v", m.Kind, m.Spans, want)
		}
		p.endTurn(t)
	}
}

func TestCallerErrorsKeepTheTrainer(t *testing.T) {
	t.Parallel()
	everyClient(t, vector(2), func(t *testing.T, p pair) {
		p.client.State = func() []byte { return noise(1 << 20) }
		set(p.client, 1, 2)
		p.beginTurn(t)
		var failing *os.File
		_, outside := p.Open(1, 3)
		for i, err := range []error{
			outside, p.Commit(0, []float32{1}), p.ReadTensor(1, io.Discard), p.ReadTensor(0, failing),
			p.WriteTensor(0, strings.NewReader("")), p.SaveState(failing),
		} {
			if err == nil || p.Gone() {
				t.Errorf("call %d: error %v, gone %t", i, err, p.Gone())
			}
		}
		check(t, p.Move([]float32{0, 0}, []float32{2, 2}))
		if got, err := p.Params(); err != nil || !slices.Equal(got, []float32{3, 4}) {
			t.Errorf("parameters %v, %v", got, err)
		}
		p.endTurn(t)
	})
}

func TestFinishKeepsTheLastStep(t *testing.T) {
	t.Parallel()
	everyClient(t, vector(2), func(t *testing.T, p pair) {
		set(p.client, 1, 2)
		p.beginTurn(t)
		check(t, p.Finish(Place{}, "over"))
		if check(t, <-p.done); !slices.Equal(get(p.client), []float32{1, 2}) {
			t.Errorf("parameters %v", get(p.client))
		}
	})
}

// At a normal end the agent can read parameters and state: in a last turn, or else after the bye.
func TestNormalEnd(t *testing.T) {
	t.Parallel()
	everyClient(t, vector(2), func(t *testing.T, p pair) {
		p.client.State = func() []byte { return []byte(largeState) }
		set(p.client, 1, 2)
		go func() { p.done <- p.client.Bye(true, "") }()
		step, err := p.Next()
		var bye *Bye
		left := errors.As(err, &bye) && bye.Spooled && bye.State == nil && p.Retained()
		if step.Last != p.inPlace || left == p.inPlace {
			t.Fatalf("step %+v, error %#v", step, err)
		}
		var state strings.Builder
		check(t, p.SaveState(&state))
		if x, err := p.Open(0, 2); !slices.Equal(x, []float32{1, 2}) || state.String() != largeState {
			t.Errorf("parameters %v, state %.20q, %v", x, state.String(), err)
		}
		if step.Last {
			check(t, p.Finish(Place{}, "done"))
		}
		check(t, <-p.done)
	})
}

func TestOnlyWholeBuffersOutliveAFailure(t *testing.T) {
	t.Parallel()
	everyClient(t, vector(2), func(t *testing.T, p pair) {
		check(t, os.Remove(p.link.spool))
		p.client.State = func() []byte { return []byte(largeState) }
		check(t, p.client.Bye(false, "failed"))
		if _, err := p.Next(); !strings.Contains(fmt.Sprint(err), "failed (its state was not saved") {
			t.Errorf("error %v", err)
		}
		_, err := p.Open(0, 2)
		if whole := p.client.mode == Shared || !p.inPlace; p.Retained() != whole || (err == nil) != whole {
			t.Errorf("retained %t, error %v", p.Retained(), err)
		}
	})
}

var largeState = strings.Repeat("moments ", minSpooled/8)

func TestOnlyLargeStatesAreSpooledWithWholeModels(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"moments", largeState} {
		d := open(t, Config{Spool: t.TempDir()})
		c, err := Attach(d.config.Socket, Sent, vector(2))
		check(t, err)
		c.State = func() []byte { return []byte(want) }
		p := pair{client: c, done: make(chan error, 1)}
		go p.turn(0)
		p.Trainer = <-d.Trainers()
		p.endTurn(t)
		set(c, 1, 2)
		check(t, c.Bye(true, ""))
		var bye *Bye
		if _, err := p.Next(); !errors.As(err, &bye) || bye.Spooled != (want == largeState) {
			t.Fatalf("a state of %d bytes is in the wrong place: %v", len(want), err)
		}
		state := bytes.NewBuffer(bye.State)
		if bye.Spooled {
			check(t, p.SaveState(state))
		}
		if x, err := p.Params(); !slices.Equal(x, []float32{1, 2}) || state.String() != want {
			t.Errorf("parameters %v, state %.20q, %v", x, state, err)
		}
		check(t, p.Release())
	}
}

func TestRestoreState(t *testing.T) {
	t.Parallel()
	p := connect(t, Message{Parameters: Shared, Tensors: vector(2), InPlace: true})
	state, got, sizes := noise(1<<20), make([]byte, 1<<19), []int64(nil)
	p.client.RestoreFrom = func(r io.Reader, size int64) {
		_, _ = io.ReadFull(r, got) // the client skips the rest
		sizes = append(sizes, size)
	}
	p.beginTurn(t)
	check(t, p.RestoreState(1, bytes.NewReader(state), 1<<20))
	if err := p.RestoreState(1, bytes.NewReader(nil), 2*maxState); err == nil || !p.Gone() || <-p.done == nil {
		t.Fatalf("a truncated state: error %v, gone %t", err, p.Gone())
	}
	if !bytes.HasPrefix(state, got) || !slices.Equal(sizes, []int64{1 << 20, 2 * maxState}) {
		t.Errorf("sizes %v, or other bytes", sizes)
	}
}

func TestInvalidAnswersToRead(t *testing.T) {
	t.Parallel()
	for _, m := range []Message{{Kind: "given"}, {Kind: "given", Blob: noise(9)}, {Kind: "taken"}, {Kind: "step"}} {
		p := connect(t, Message{Parameters: Sent, Tensors: vector(2), InPlace: true})
		check(t, Message{Kind: "step"}.Write(p.client.conn))
		_, err := p.Next()
		check(t, err)
		go func() {
			_, err := p.client.read()
			p.done <- errors.Join(err, m.Write(p.client.conn))
		}()
		var refusal *Error
		if _, err := p.Open(0, 2); !errors.As(err, &refusal) || !p.Gone() {
			t.Errorf("%s with %d bytes: error %v", m.Kind, len(m.Blob), err)
		}
		<-p.done
	}
}

// BenchmarkSaveState streams a state beyond the limit of State.
func BenchmarkSaveState(b *testing.B) {
	const size = maxState + 1<<30
	p, chunk := connect(b, Message{Parameters: Shared, Tensors: vector(2), InPlace: true}), noise(16<<20)
	p.client.StateReader = func() (io.Reader, int64) {
		parts := make([]io.Reader, size/int64(len(chunk)))
		for i := range parts {
			parts[i] = bytes.NewReader(chunk)
		}
		return io.MultiReader(parts...), size
	}
	p.beginTurn(b)
	b.SetBytes(size)
	b.ReportAllocs()
	for b.Loop() {
		check(b, p.SaveState(io.Discard))
	}
	p.endTurn(b)
}

func TestResidentRangesStayOpen(t *testing.T) {
	t.Parallel()
	model := []tensor.Spec{{Name: "a", Shape: []int{8}, Type: tensor.F32}, {Name: "b", Shape: []int{4}, Type: tensor.BF16}}
	everyClient(t, model, func(t *testing.T, p pair) {
		p.beginTurn(t)
		if p.Resident(6, 10) || p.Resident(8, 13) || p.Resident(0, 4) != p.Retained() {
			t.Fatal("only F32 values in the agent's memory are resident")
		}
		if !p.Retained() {
			return
		}
		first, err := p.Open(0, 4)
		check(t, err)
		second, err := p.Open(4, 8)
		check(t, err)
		first[1], second[1] = 2, 3
		if p.Commit(0, slices.Clone(first)) == nil {
			t.Error("a copy of an earlier range was committed")
		}
		check(t, errors.Join(p.Commit(0, first), p.Commit(4, second)))
		p.endTurn(t)
		p.beginTurn(t)
		if got, err := p.Open(0, 8); err != nil || got[1] != 2 || got[5] != 3 {
			t.Errorf("the next turn has %v, error %v", got, err)
		}
	})
}

func TestVariancesWithOneRootSettleOnTheSameBits(t *testing.T) {
	model := []tensor.Spec{
		{Name: "k", Shape: []int{3}, Type: tensor.F32, Policy: tensor.Frozen},
		{Name: "w", Shape: []int{2}, Type: tensor.F32},
		{Name: "v", Shape: []int{2}, Type: tensor.F32, Policy: tensor.Variance},
	}
	near := []float32{1, math.Nextafter32(1, 2)}
	everyClient(t, model, func(t *testing.T, p pair) {
		t.Helper()
		tensor.F32.Write(p.client.Tensor(1), near)
		tensor.F32.Write(p.client.Tensor(2), near)
		p.beginTurn(t)
		check(t, p.SettleVariances())
		p.endTurn(t)
		weights, variances := make([]float32, 2), make([]float32, 2)
		tensor.F32.Read(weights, p.client.Tensor(1))
		tensor.F32.Read(variances, p.client.Tensor(2))
		if !slices.Equal(weights, near) || !slices.Equal(variances, []float32{1, 1}) {
			t.Errorf("got the weights %v and the variances %v, want %v and [1 1]", weights, variances, near)
		}
	})
}
