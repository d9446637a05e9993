package lifecycle

import "github.com/starling-ml/starling/consensus/job"

// Job returns the state of the run's clock. It reports false if the run has none.
func (m *Machine) Job() (job.Status, bool) { return job.Status{}, false }
