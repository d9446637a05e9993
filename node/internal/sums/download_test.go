//go:build unix

package sums

import (
	"net"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
	"github.com/starling-ml/starling/internal/shm"
)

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
