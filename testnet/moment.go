package testnet

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
)

// Moment is a progress report of a run: an evaluation of the average model and the throughput so far.
type Moment struct {
	Reading
	Recall   map[string]float64 // of the average model, by class
	StepRate float64            // local steps per second of all peers, since the start
	Waiting  float64            // fraction of the peers' time, since the start
}

// MomentOf builds a progress report from a score of the average model and the run's counters.
func MomentOf(at consensus.Time, task *task.Task, score train.Score, tally *Tally) Moment {
	m := Moment{
		Reading: Reading{At: Seconds(at), Loss: score.Loss, Accuracy: score.Accuracy, RMSE: score.RMSE},
		Recall:  map[string]float64{},
	}
	for class, name := range task.Classes() {
		if score.Support[class] > 0 {
			m.Recall[name] = score.Recall[class]
		}
	}
	var sums Result
	tally.Fill(&sums, consensus.Duration(at), nil)
	m.StepRate, m.Waiting = sums.StepRate, sums.WaitingRatio
	return m
}

// Seconds converts a time on the run's clock to seconds.
func Seconds(at consensus.Time) float64 { return float64(at) / float64(consensus.Second) }
