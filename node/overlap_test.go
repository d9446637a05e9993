package node

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// BenchmarkOverlap measures a script's step time with one equally fast neighbour, with and without overlap, relative
// to its step time alone.
func BenchmarkOverlap(b *testing.B) {
	const steps, step = 100, 40 * time.Millisecond
	model := []tensor.Spec{{Name: "w", Shape: []int{1_000_000}, Type: tensor.F32}}
	var took [3]time.Duration // alone, waiting, with overlap
	for range b.N {
		for i := range took {
			first := attachConfig(b, "a")
			first.Worker.Overlap, first.Checkpoint.Every = i == 2, settings.Duration(time.Hour)
			count := stepping(first, model, step)
			a := start(b, open(b, first))
			peers := []*running{a}
			if i > 0 {
				second := attachConfig(b, "b", a.Addrs()...)
				second.Checkpoint.Every = first.Checkpoint.Every
				stepping(second, model, step)
				peers = append(peers, start(b, open(b, second)))
			}
			for i > 0 && a.State().ReceivedBytes < 10*4_000_000 || len(count) < 20 { // they mix
				time.Sleep(step)
			}
			for len(count) > 0 {
				<-count
			}
			began := <-count
			for range steps - 1 {
				<-count
			}
			took[i] += (<-count).Sub(began)
			for _, p := range peers {
				p.stop(b)
			}
		}
	}
	b.ReportMetric(took[0].Seconds()*1000/float64(steps*b.N), "ms/step")
	b.ReportMetric(float64(took[1])/float64(took[0]), "waiting")
	b.ReportMetric(float64(took[2])/float64(took[0]), "overlap")
}

// stepping starts a script with a fixed step time and delivers the start time of each step.
func stepping(c *Config, model []tensor.Spec, step time.Duration) <-chan time.Time {
	began := make(chan time.Time, 1000)
	go func() {
		var client *remote.Client
		for client == nil {
			time.Sleep(time.Millisecond)
			client, _ = remote.Attach(string(c.Worker.Socket), remote.Shared, model) // not there yet
		}
		for steps := 0; ; steps = 1 {
			answer, err := client.Turn(steps, 1)
			if err != nil || answer == remote.Stop {
				_ = client.Bye(true, "")
				return
			}
			select {
			case began <- time.Now():
			default:
			}
			time.Sleep(step)
		}
	}()
	return began
}
