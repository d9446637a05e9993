package health

import "github.com/starling-ml/starling/consensus/protocol"

const (
	// SlowRatio is the ratio of two step times from which a peer counts as the slower one.
	SlowRatio = 1.2
	// StepWindow is the number of blocks over which a step time is averaged.
	StepWindow = 20
)

// StepTime estimates the duration of a local step. It is the mean of the first StepWindow blocks, and a moving average
// from then on.
type StepTime struct {
	Mean    protocol.Duration // 0: not measured yet; at most MaxStepTime
	Samples int               // at most StepWindow
}

// Add records the time of each step in a block.
func (s *StepTime) Add(step protocol.Duration) {
	s.Samples = min(s.Samples, StepWindow-1) + 1
	s.Mean = min(s.Mean+(step-s.Mean)/protocol.Duration(s.Samples), MaxStepTime)
}

// AddAtMost is Add for a block that may include a pause. It counts at most ratio times the mean.
func (s *StepTime) AddAtMost(step protocol.Duration, ratio int) {
	if s.Samples > 0 {
		step = min(step, s.Mean*protocol.Duration(ratio))
	}
	s.Add(max(step, 1))
}

// Nanoseconds returns Mean.
func (s StepTime) Nanoseconds() float64 { return float64(s.Mean) }
