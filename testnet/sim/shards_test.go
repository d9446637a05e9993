package sim_test

import (
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
)

// pooled is a shared data set that counts the reads of each sample.
type pooled struct{ reads []int }

func (p *pooled) Len() int      { return len(p.reads) }
func (p *pooled) Features() int { return 1 }
func (p *pooled) Read(i int, x []float32) float32 {
	p.reads[i]++
	x[0] = float32(i) / float32(len(p.reads))
	return x[0]
}

// Despite kills, restarts and a slow peer, every sample is read in every counted pass, and few are read twice.
func TestEveryPassReadsEverySample(t *testing.T) {
	t.Parallel()
	const samples, batch, n = 997, 5, 6
	data := &pooled{reads: make([]int, samples)}
	passes, steps := uint64(0), 0
	c := sim.Config{
		Graph: circulant(n, 4), Params: make([]float32, 2), Pool: consensus.Pool{Samples: samples, Batch: batch},
		Options:   consensus.Options{Recipe: "auto", Share: consensus.ByShards, Lease: consensus.Second},
		SaveEvery: consensus.Second,
		Observe: func(_ consensus.Time, _ consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			if done, ok := ev.(consensus.Trained); ok {
				steps += done.Steps
			}
			for _, effect := range effects {
				if pass, ok := effect.(consensus.Pass); ok {
					passes = max(passes, pass.Complete())
				}
			}
		},
	}
	for i := range n {
		trainer, err := train.NewSGD(train.NewLinear(1), data, train.SGDConfig{Batch: batch, Rate: 0.01},
			rand.NewPCG(uint64(i), 0))
		if err != nil {
			t.Fatal(err)
		}
		step := consensus.Duration(10e6)
		if i == 0 {
			step *= 8
		}
		c.Peers = append(c.Peers, sim.Peer{
			Name: number(i), Trainer: trainer, Step: step, Pace: func() consensus.Duration { return step },
		})
	}
	network, err := sim.New(c)
	if err != nil {
		t.Fatal(err)
	}
	for i := 1; i < 4; i++ {
		at := consensus.Time(i) * 3e9
		network.At(at, func() { network.Kill(number(i)) })
		network.At(at+2e9, func() {
			if err := network.Restart(number(i), i == 2); err != nil {
				t.Error(err)
			}
		})
	}
	network.Run(20e9)
	if passes < 20 {
		t.Errorf("%d passes in %d steps, want 20 or more", passes, steps)
	}
	for sample, reads := range data.reads {
		if reads < int(passes) {
			t.Fatalf("sample %d was read %d times in %d passes", sample, reads, passes)
		}
	}
	if most := int(1.25 * samples * float64(passes+1)); steps*batch > most {
		t.Errorf("%d samples in %d passes over %d: more than a quarter was read again", steps*batch, passes, samples)
	}
	t.Logf("%d passes, %d samples of %d", passes, steps*batch, samples)
}
