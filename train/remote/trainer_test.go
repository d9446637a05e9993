package remote

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/train/tensor"
)

// set writes the parameters of a client of one tensor.
func set(c *Client, x ...float32) { tensor.F32.Write(c.Tensor(0), x) }

func get(c *Client) []float32 {
	x := make([]float32, len(c.Tensor(0))/4)
	tensor.F32.Read(x, c.Tensor(0))
	return x
}

// A trainer that may run ahead does not wait for the agent, which then learns of all of them at once.
func TestLentSteps(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{Shared, Copied, Sent} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c, trainer := attach(t, open(t, Config{}), mode, vector(1))
			turn := func() { // of the agent, which lends three steps
				if _, err := trainer.Next(); err != nil {
					t.Error(err)
				} else if err := trainer.RunAhead(Place{Step: 7}, 3); err != nil {
					t.Error(err)
				}
			}
			began := make(chan struct{})
			go func() { turn(); close(began) }()
			for i := range 4 {
				set(c, float32(i))
				if answer, err := c.Turn(1, 0); answer != Go || err != nil || c.Place.Step != uint64(7+i) {
					t.Fatalf("answer %s at step %d, %v", answer, c.Place.Step, err)
				}
			}
			<-began
			set(c, 4)
			answers := make(chan Answer, 1)
			go func() {
				answer, err := c.Turn(1, 0.5)
				if err != nil {
					t.Error(err)
				}
				answers <- answer
			}()
			done, err := trainer.Next()
			if err != nil || done.Steps != 4 || *done.Loss != 0.5 {
				t.Fatalf("done %+v, %v", done, err)
			}
			params, err := trainer.Params()
			if err != nil || !slices.Equal(params, []float32{4}) {
				t.Fatalf("parameters %v, %v", params, err)
			}
			if err := trainer.SetParams([]float32{5}); err != nil {
				t.Fatal(err)
			}
			if err := trainer.Go(Place{}); err != nil {
				t.Fatal(err)
			}
			if answer := <-answers; answer != Changed || get(c)[0] != 5 {
				t.Errorf("answer %s with %v", answer, get(c))
			}
		})
	}
}

// What a mix changed is added to what the trainer has done since, in place or not.
func TestMove(t *testing.T) {
	t.Parallel()
	half := append(vector(1), tensor.Spec{Name: "half", Shape: []int{1}, Type: tensor.BF16})
	for name, model := range map[string][]tensor.Spec{"in place": vector(2), "through a copy": half} {
		_, trainer := attach(t, open(t, Config{}), Shared, model)
		if err := trainer.SetParams([]float32{4, 8}); err != nil {
			t.Fatal(err)
		}
		if err := trainer.Move([]float32{1, 2}, []float32{2, 0}); err != nil {
			t.Fatal(err)
		}
		if got, err := trainer.Params(); err != nil || !slices.Equal(got, []float32{5, 6}) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

// Nothing is left of a mapping but what its processes hold.
func TestNoFileStays(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	attach(t, open(t, Config{Memory: folder}), Shared, vector(1000))
	if left, err := filepath.Glob(filepath.Join(folder, "*")); err != nil || len(left) > 0 {
		t.Errorf("%q are left, %v", left, err)
	}
}

// A turn without a change: what every optimizer step costs.
func BenchmarkTurn(b *testing.B) {
	c, trainer := attach(b, open(b, Config{}), Shared, vector(1<<20))
	go func() {
		for {
			if _, err := trainer.Next(); err != nil {
				return
			}
			if err := trainer.Go(Place{}); err != nil {
				return
			}
		}
	}()
	for b.Loop() {
		if _, err := c.Turn(1, 0.5); err != nil {
			b.Fatal(err)
		}
	}
}

// A snapshot of 10 M parameters, and how many copies of as much memory could be made meanwhile. Both take turns, and
// the fastest of each counts, so that the ratio holds on a busy machine too.
func BenchmarkSnapshot(b *testing.B) {
	const size = 10_000_000
	c, trainer := attach(b, open(b, Config{}), Shared, vector(size))
	go func() { _, _ = c.Turn(1, 0) }() // never answered: the turn stays the agent's
	if _, err := trainer.Next(); err != nil {
		b.Fatal(err)
	}
	from := make([]float32, size)
	for i := range from {
		from[i] = 1
	}
	fastest := [2]time.Duration{time.Hour, time.Hour}
	b.SetBytes(4 * size)
	for b.Loop() {
		began := time.Now()
		if _, err := trainer.Params(); err != nil {
			b.Fatal(err)
		}
		fastest[0] = min(fastest[0], time.Since(began))
		b.StopTimer()
		began = time.Now()
		from = slices.Clone(from)
		fastest[1] = min(fastest[1], time.Since(began))
		b.StartTimer()
	}
	b.ReportMetric(fastest[0].Seconds()/fastest[1].Seconds(), "copies")
}
