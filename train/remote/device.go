package remote

import "time"

// maxWaited bounds what a client can claim for one wait.
const maxWaited = time.Hour

// late is what a client reports with its parameters, because it learns it only by waiting for its device.
type late struct {
	reads  int
	waited time.Duration
	loss   Step
}

func (l *late) add(given Message) {
	l.reads++
	l.waited += time.Duration(min(max(given.Waited, 0), maxWaited.Seconds()) * float64(time.Second))
	l.loss.add(Step{Loss: given.Loss, LossNotFinite: given.LossNotFinite})
}

func (l *late) takeLoss() Step {
	loss := l.loss
	l.loss = Step{}
	return loss
}

// Asynchronous reports whether the client's steps may still run on an accelerator when it reports them. Reading its
// parameters then waits for them.
func (t *Trainer) Asynchronous() bool { return t.hello.Asynchronous }

// Waits returns how often the client has copied parameters for the agent, and for how long in all these copies have
// waited for its steps.
func (t *Trainer) Waits() (reads int, waited time.Duration) {
	return t.link.late.reads, t.link.late.waited
}

// TakeLoss returns a Step with the loss that the client has reported with its parameters, if any. Otherwise the next
// call of Next returns that loss.
func (t *Trainer) TakeLoss() Step { return t.link.late.takeLoss() }
