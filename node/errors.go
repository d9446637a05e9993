package node

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

// ErrConfig is wrapped by the error of Open when the configuration refers to something unusable, such as a bad key.
var ErrConfig = errors.New("invalid configuration")

// configError marks an error as an ErrConfig without changing its text.
type configError struct{ error }

func (m configError) Unwrap() []error { return []error{ErrConfig, m.error} }

// foreignError marks an error as a checkpoint.ErrForeign without changing its text.
type foreignError struct{ error }

func (foreignError) Unwrap() error { return checkpoint.ErrForeign }

// ErrData is wrapped by the error of Open when the data set cannot be read.
var ErrData = errors.New("load the data")

// ErrDiverged is wrapped by the error of Run when a local step failed or produced a non-finite value.
var ErrDiverged = errors.New("training diverged")

// divergenceError wraps ErrDiverged with the step and the cause.
type divergenceError struct {
	step  uint64
	cause error
}

func (d *divergenceError) Error() string { return fmt.Sprintf("step %d: %v", d.step, d.cause) }

func (d *divergenceError) Unwrap() []error { return []error{ErrDiverged, d.cause} }

// ErrKilled is a cancellation cause that makes Run simulate a crash: it notifies no neighbour and skips the final
// evaluation and checkpoint.
var ErrKilled = errors.New("killed")

// ErrStorage is wrapped by the error of Run when the final checkpoint could not be written.
var ErrStorage = errors.New("save the last checkpoint")

// ErrTrainer is wrapped by the error of Open or Run when the training script cannot be kept running.
var ErrTrainer = script.ErrFailed

// AgentRuns reports whether Open failed because another agent uses the same identity, checkpoints or socket.
func AgentRuns(err error) bool {
	return errors.Is(err, remote.ErrInUse) || errors.Is(err, checkpoint.ErrLocked)
}
