package worker

import (
	"math"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// sharedTrainer returns a trainer in the agent's turn, and a function that sets all of its parameters.
func sharedTrainer(t *testing.T, params int) (*remote.Trainer, func(float32)) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := remote.Open(remote.Config{Socket: socket, InPlace: func(int) bool { return true }, Say: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	client, err := remote.Attach(socket, remote.Shared, []tensor.Spec{{Name: "w", Shape: []int{params}, Type: tensor.F32}})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = client.Turn(0, 0) }() // it ends with the trainer
	trainer := <-listener.Trainers()
	t.Cleanup(func() { _ = trainer.Release() })
	return trainer, func(v float32) {
		x, err := trainer.Open(0, params)
		if err != nil {
			t.Fatal(err)
		}
		for i := range x {
			x[i] = v
		}
	}
}

func TestASwapIsAValueThatTheStepDoesNotExplain(t *testing.T) {
	trainer, set := sharedTrainer(t, 1000)
	for _, c := range []struct {
		during, after float32 // from 1
		want          bool
	}{
		{1, 1, false},
		{1, 1.1, false},
		{1.1, 1.1, false},
		{0.99, 1.1, false},
		{-1, 1.1, true},
		{1.1, 1, true},
		{float32(math.NaN()), 1.1, true},
	} {
		w := newSwapWatch(1000)
		for block := range 2 {
			set(1)
			w.beginBlock(trainer)
			set(c.during)
			w.observe(trainer)
			set(c.after)
			if first := w.endBlock(trainer); w.found != c.want || first != (c.want && block == 0) {
				t.Errorf("%+v, block %d: found %t, first %t", c, block, w.found, first)
			}
		}
	}
}
