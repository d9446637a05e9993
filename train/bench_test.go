package train_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"

	"github.com/starling-ml/starling/internal/test/bench"
	"github.com/starling-ml/starling/train"
)

// timedNetwork is a classifier whose inputs have a given fraction of zeros.
type timedNetwork struct {
	name   string
	widths []int
	batch  int
	zeros  float32
}

// BenchmarkStep reports x-pytorch, the time of a local step over that of PyTorch on one thread. PYTHON names the
// interpreter. The digits are half zeros and MNIST four fifths; a table has none.
func BenchmarkStep(b *testing.B) {
	const count = 50
	for _, n := range []timedNetwork{
		{"digits-mlp-48/16", []int{64, 48, 10}, 16, 0.5},
		{"mnist-mlp-48/16", []int{784, 48, 10}, 16, 0.8},
		{"mnist-softmax/128", []int{784, 10}, 128, 0.8},
		{"mnist-mlp-256-256/128", []int{784, 256, 256, 10}, 128, 0.8},
		{"table-mlp-256-256/128", []int{784, 256, 256, 10}, 128, 0},
	} {
		b.Run(n.name, func(b *testing.B) {
			pytorch := n.startPyTorch(b)
			s, params := n.trainer(b)
			bench.Rounds(b, func() map[string]float64 {
				baseline := pytorch(count)
				took := bench.Time(func() {
					for range count {
						if _, err := s.Step(params); err != nil {
							b.Fatal(err)
						}
					}
				})
				return map[string]float64{"ns/op": float64(took) / count, "x-pytorch": took.Seconds() / baseline}
			})
		})
	}
}

func (n timedNetwork) trainer(b *testing.B) (*train.SGD, []float32) {
	r, features := rand.New(rand.NewPCG(1, 2)), n.widths[0]
	samples := table{features: features, x: make([]float32, 500*features), y: make([]float32, 500)}
	for i := range samples.x {
		samples.x[i] = max(0, r.Float32()-n.zeros)
	}
	for i := range samples.y {
		samples.y[i] = float32(r.IntN(10))
	}
	model := train.NewMLP(features, n.widths[1:len(n.widths)-1], 10)
	s, err := train.NewSGD(model, samples, train.SGDConfig{Batch: n.batch, Rate: 0.001}, rand.NewPCG(3, 4))
	if err != nil {
		b.Fatal(err)
	}
	return s, model.Init(r)
}

// startPyTorch returns a function that takes steps in PyTorch and returns their seconds.
func (n timedNetwork) startPyTorch(b *testing.B) func(steps int) float64 {
	args := []string{"testdata/step.py", fmt.Sprint(n.batch), fmt.Sprint(n.zeros)}
	for _, width := range n.widths {
		args = append(args, fmt.Sprint(width))
	}
	script := exec.CommandContext(b.Context(), cmp.Or(os.Getenv("PYTHON"), "python3"), args...)
	script.Env, script.Stderr = append(os.Environ(), "OMP_NUM_THREADS=1", "OPENBLAS_NUM_THREADS=1"), os.Stderr
	in, inErr := script.StdinPipe()
	out, outErr := script.StdoutPipe()
	if err := cmp.Or(inErr, outErr, script.Start()); err != nil {
		b.Skipf("%v: set PYTHON to an interpreter with PyTorch", err)
	}
	b.Cleanup(func() { _ = script.Wait() })
	return func(steps int) (seconds float64) {
		fmt.Fprintln(in, steps)
		if _, err := fmt.Fscan(out, &seconds); err != nil {
			b.Skipf("the baseline has ended (%v): set PYTHON to an interpreter with PyTorch", err)
		}
		return seconds
	}
}
