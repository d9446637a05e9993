package task

// Asked calls [Saved.Predictor].
//
// Deprecated: Use Predictor.
func (s Saved) Asked() (*Task, error) { return s.Predictor() }
