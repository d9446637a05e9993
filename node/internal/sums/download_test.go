//go:build unix

package sums

import (
	"math"
	"net"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/vec"
)

// halfwaySum returns a script that has submitted its gradient and got the first part of the sum, and one that has sent
// only half of some values.
func halfwaySum(t *testing.T, change func(values []float32)) (waiting, sending *client, part message) {
	t.Helper()
	hubs := linkedHubs(t, "a", "b")
	waiting, sending = attach(t, hubs[0], shape, plain()), attach(t, hubs[1], shape, plain())
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		i := sending.begin(0)
		values := sending.gradientOf(0, i.Task)
		change(values)
		sending.upload(values, i.Bits, shape.Size/2)
	}()
	i := waiting.begin(0)
	waiting.upload(waiting.gradientOf(0, i.Task), i.Bits, shape.Size)
	for part.Action = "free"; part.Action == "free"; {
		part = <-waiting.messages
	}
	<-sent
	if part.Action != "sum" || part.First != 0 || part.Last {
		t.Fatalf("got %+v, want the first part of the sum", part)
	}
	return waiting, sending, part
}

func TestASumBeginsToReturnBeforeItsLastTermIsComplete(t *testing.T) {
	t.Parallel()
	c, _, m := halfwaySum(t, func([]float32) {})
	got := make([]float32, c.passage.Values)
	data := c.memory.Buffer[m.Shared.Offset:][:m.Shared.Bytes]
	gradient.Decode(got, shape.Slice(0, len(got)), gradient.Vector{Bits: gradient.Exact, Data: data})
	if !slices.Equal(got, c.gradientOf(0, summing.Range{Count: 2})[:len(got)]) {
		t.Error("the first part has wrong values")
	}
}

func TestAnEarlySumStopsBeforeAValueThatIsNotFinite(t *testing.T) {
	t.Parallel()
	waiting, faulty, _ := halfwaySum(t, func(values []float32) { values[2*plain().Values] = float32(math.NaN()) })
	waiting.send("free", nil, map[string]any{})
	_ = faulty.conn.Close()
	if i := waiting.await(); i.Action != summing.Train || !vec.Finite(waiting.sum) {
		t.Errorf("got %q, after finite values: %t", i.Action, vec.Finite(waiting.sum))
	}
}

// TestACommitResendsWhatDiffersFromTheEarlySum lets the script have 20 slots of a sum, whose chunks from the tenth on
// the leader then replaces.
func TestACommitResendsWhatDiffersFromTheEarlySum(t *testing.T) {
	t.Parallel()
	own, theirs := net.Pipe()
	p, size := plain(), summing.ChunkSize(shape)
	memory := &shm.Memory{Buffer: make([]byte, slots*p.slotBytes())}
	s := &script{region: &region{*p, memory}, out: theirs, credit: make(chan struct{}, slots)}
	var committed [][]byte
	for first := 0; first < shape.Size; first += size {
		committed = append(committed, make([]byte, shape.Slice(first, size).Bytes(gradient.Levels)))
	}
	d := download{script: s, chunks: slices.Clone(committed), sent: 20 * p.Values}
	d.chunks[9] = slices.Clone(d.chunks[9])
	go func() {
		_ = d.instruct(summing.Instruction{Action: summing.Apply, Bits: gradient.Levels, Shape: shape, Sum: committed})
	}()
	var apply, sum message
	for _, m := range []*message{&apply, &sum} {
		if _, err := frame.ReadHead(own, m, maxBody); err != nil {
			t.Fatal(err)
		}
	}
	_ = own.Close()
	if want := 9 * size / p.Values * p.Values; apply.Action != summing.Apply || sum.First != want {
		t.Errorf("got %q and a sum from value %d, want one from %d", apply.Action, sum.First, want)
	}
}
