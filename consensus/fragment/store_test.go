package fragment

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func TestLayoutCoversTheModel(t *testing.T) {
	for params := math.MaxInt32; params > 0; params = params * 9 / 10 {
		l, end := NewLayout(params), 0
		for i := range l.Count {
			lo, hi := l.Range(i)
			if lo != end || hi <= lo || lo%vec.LatticeValues != 0 {
				t.Fatalf("%+v: fragment %d is [%d, %d)", l, i, lo, hi)
			}
			end = hi
		}
		if end != params || l.Count > protocol.MaxFragments {
			t.Errorf("%+v ends at %d", l, end)
		}
		if l.MaxData(protocol.FragmentAsk, -1) != 0 || l.MaxData(protocol.FragmentPart, l.Count) != 0 {
			t.Errorf("%+v allows data for a fragment that does not exist", l)
		}
	}
}

// validTasks returns a peer and a task for each of its decoders.
func validTasks(t testing.TB) (*peer, []protocol.Task) {
	a, b := pair(t, 2100, 1, 0.01)
	a.exchange(b, 0.5, 0)
	b.exchange(a, 0.5, 0)
	b.narrow = true
	narrow := moveTask(protocol.OpAnswer, 0, b.ask(0), 0.5)
	narrow.Compact, b.narrow = true, false
	return a, []protocol.Task{
		narrow,
		moveTask(protocol.OpApply, 0, b.run(moveTask(protocol.OpAnswer, 0, a.ask(0), 0)).Data, 0.5),
		moveTask(protocol.OpAnswer, 0, b.ask(0), 0.5),
		{Op: protocol.OpWrite, Data: b.run(protocol.Task{Op: protocol.OpRead}).Data},
		{Op: protocol.OpWrite, Data: b.rounded().patch(0, nil), Compact: true},
		{Op: protocol.OpRead, Data: []byte{1}, Compact: true},
	}
}

func TestOnlyTheExactLengthIsAccepted(t *testing.T) {
	p, tasks := validTasks(t)
	for _, task := range tasks {
		valid, twice := len(task.Data), bytes.Repeat(task.Data, 201)
		for n := range valid + 200 {
			task.Data = twice[:n]
			if out := p.run(task); (out.Fault == protocol.FaultMalformed) != (n != valid) {
				t.Fatalf("operation %d with %d of %d bytes: fault %d", task.Op, n, valid, out.Fault)
			}
		}
	}
}

func TestInvalidValuesAreRefused(t *testing.T) {
	for value, want := range map[string]protocol.Fault{
		"\x00\x00\xc0\x7f": protocol.FaultMalformed, // NaN
		"\x00\x00\x80\xff": protocol.FaultMalformed, // -Inf
		"\x00\x00\x00\x7f": protocol.FaultExploded,
	} {
		p, _ := pair(t, 256, 1, 0)
		part := bytes.Repeat([]byte(value), 256)
		for _, task := range []protocol.Task{
			{Op: protocol.OpWrite, Data: part, Limit: 1e4},
			moveTask(protocol.OpApply, 0, append([]byte{tagSample}, part[:4*samples]...), 0.5),
		} {
			if got := p.run(task).Fault; got != want {
				t.Errorf("operation %d with value %x: fault %d, want %d", task.Op, value, got, want)
			}
		}
	}
}

func TestDivergedValuesAreNotSent(t *testing.T) {
	for _, value := range []float64{math.NaN(), math.Inf(-1), 1e6} {
		for _, op := range []protocol.Op{protocol.OpEncode, protocol.OpAnswer, protocol.OpRead, protocol.OpCheck} {
			a, b := pair(t, 600, 1, 0.01)
			b.exchange(a, 0.5, 0)
			a.x[599] = float32(value)
			out := a.run(moveTask(op, 2, b.ask(2), 0.5))
			if out.Fault != protocol.FaultDiverged || out.At != 599 || out.Data != nil {
				t.Errorf("operation %d on %v: %+v", op, value, out)
			}
		}
	}
}

func TestALargeFetchedFragmentIsNoDivergence(t *testing.T) {
	a, b := pair(t, 256, 1, 1e5)
	a.ask(0)
	a.run(protocol.Task{Op: protocol.OpWrite, Data: b.run(protocol.Task{Op: protocol.OpRead}).Data})
	if out := a.run(protocol.Task{Op: protocol.OpCheck}); out.Fault != 0 || !sameBits(a.x, b.x) {
		t.Errorf("fault %d at distance %v", out.Fault, distance(a.x, b.x))
	}
}

func TestRunReturnsErrorsOfTheParameters(t *testing.T) {
	gone, x := errors.New("trainer gone"), []float32{1}
	for _, p := range []copying{{x: x, openErr: gone}, {x: x, commitErr: gone}} {
		write := protocol.Access{Tasks: []protocol.Task{{Op: protocol.OpWrite, Data: make([]byte, 4)}}}
		if _, err := NewStore(1).Run(p, write); !errors.Is(err, gone) {
			t.Errorf("%+v: got %v", p, err)
		}
	}
}

func FuzzDecoders(f *testing.F) {
	_, tasks := validTasks(f)
	for i, task := range tasks {
		f.Add(uint8(i), task.Data)
	}
	f.Fuzz(func(t *testing.T, which uint8, data []byte) {
		p, tasks := validTasks(t)
		task, before := tasks[int(which)%len(tasks)], slices.Clone(p.x)
		task.Data = data
		out := p.run(task)
		if out.Fault == protocol.FaultDiverged || !(vec.Peak(p.x) <= math.MaxFloat32) {
			t.Fatal("a neighbour's data caused a divergence")
		}
		if moved := distance(p.x, before); task.Op != protocol.OpWrite && moved > 1.001*out.Norm {
			t.Fatalf("a fragment of length %v moved by %v", out.Norm, moved)
		}
	})
}
