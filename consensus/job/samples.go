package job

import "math"

// effectivePeers returns the number of equal peers whose average is as noisy as the weighted one. A peer that has
// nearly all samples gains nothing from the others' steps.
func (j *Job) effectivePeers() float64 {
	s := j.config.Samples
	if s == nil {
		return math.Inf(1)
	}
	sum := s.Of(j.config.Self)
	squares := float64(sum * sum)
	for _, n := range j.neighbours {
		weight := s.Of(n.name)
		sum, squares = sum+weight, squares+float64(weight*weight)
	}
	return j.reach() * sum * sum / squares
}

// averagePace returns the speed of the average model relative to the fastest peers. It is below 1 only where fragments
// are weighed by samples: that average advances at the mean step time of all samples.
func (j *Job) averagePace(slowness float64) float64 {
	s, own := j.config.Samples, j.stepTime.Nanoseconds()
	if s == nil || !j.config.Fragmented || own == 0 {
		return 1
	}
	samples := s.Of(j.config.Self)
	time := float64(samples * own)
	for _, n := range j.neighbours {
		if n.report.StepTime > 0 {
			samples, time = samples+s.Of(n.name), time+float64(s.Of(n.name)*float64(n.report.StepTime))
		}
	}
	return min(own/slowness*samples/time, 1)
}
