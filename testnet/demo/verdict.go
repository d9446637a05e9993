package demo

import "fmt"

// Verdict compares the outcome of a lane with the others in one line, using only measured figures.
func (c Config) Verdict(outcomes []Outcome, i int) string {
	one := outcomes[i]
	recall := fmt.Sprintf("recall of %s is %.2f", Class, one.Recall[Class])
	switch best := bestOf(outcomes); {
	case one.Overloaded:
		return "the machine could not sustain the step rate: these times are unreliable"
	case c.Slow > 1 && one.StepRate < best.rate/2 && one.WaitingRatio > 0.3:
		return fmt.Sprintf("all peers wait for the slow one: %.0f %% of the time is waiting", 100*one.WaitingRatio)
	case c.Slow > 1 && one.Recall[Class] < best.recall-0.03:
		return "the slow peer's data are lost: " + recall
	case one.TimeToTarget != nil && *one.TimeToTarget == best.time && len(outcomes) > 1:
		return fmt.Sprintf("first at %.0f %%, and %s", 100*Target, recall)
	default:
		return recall
	}
}

// best holds the best value of each figure over all lanes.
type best struct{ rate, recall, time float64 }

func bestOf(outcomes []Outcome) best {
	b := best{time: -1}
	for _, o := range outcomes {
		b.rate = max(b.rate, o.StepRate)
		b.recall = max(b.recall, o.Recall[Class])
		if t := o.TimeToTarget; t != nil && (b.time < 0 || *t < b.time) {
			b.time = *t
		}
	}
	return b
}
