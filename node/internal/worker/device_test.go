package worker

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// counting returns a trainer in the agent's turn. Each of its steps adds 4 to all parameters, which are in BF16.
func counting(t *testing.T) *remote.Trainer {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := remote.Open(remote.Config{Socket: socket, Say: t.Logf, InPlace: func(int) bool { return true }})
	if err != nil {
		t.Fatal(err)
	}
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		c, err := remote.Attach(socket, remote.Copied, []tensor.Spec{{Name: "w", Shape: []int{8}, Type: tensor.BF16}})
		for steps, x := 0, make([]float32, 8); err == nil; steps = 1 {
			_, err = c.Turn(steps, 0)
			tensor.BF16.Read(x, c.Tensor(0))
			for i := range x {
				x[i] += 4
			}
			tensor.BF16.Write(c.Tensor(0), x)
		}
	}()
	trainer := <-listener.Trainers()
	t.Cleanup(func() {
		_, _ = trainer.Release(), listener.Close()
		<-gone
	})
	return trainer
}

func TestADeviceReportsTheChangeOfStepsWithoutThatOfExchanges(t *testing.T) {
	trainer, sample := counting(t), []vec.Range{{Lo: 1, Hi: 2}, {Lo: 3, Hi: 6}}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var d device
	var changes []float32
	for _, exchanges := range []bool{true, false, true, true, false, false} {
		must(trainer.Go(remote.Place{}))
		_, err := trainer.Next()
		must(err)
		r := Result{}
		r.Steps = 1
		d.endBlock(&r, sample)
		if len(r.Change) > 0 {
			changes = append(changes, slices.Min(r.Change), slices.Max(r.Change))
		}
		if exchanges {
			must(d.readSample(trainer))
			p := d.watch(trainer)
			_, err := p.Open(0, 4)
			must(err)
			must(p.Commit(0, []float32{129.3, 129.3, 129.3, 129.3})) // BF16 rounds these to whole numbers
		}
	}
	if want := []float32{0, 0, 0, 0, 8, 8, 4, 4, 0, 0}; !slices.Equal(changes, want) {
		t.Errorf("got the least and largest changes %v, want %v", changes, want)
	}
}
