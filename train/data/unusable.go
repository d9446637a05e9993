package data

import "errors"

// ErrUnusable is wrapped by errors that the user must fix in the task: an invalid file, a partition that leaves a peer
// without samples, or a model that is too large.
var ErrUnusable = errors.New("unusable data")

// Unusable makes err match ErrUnusable without changing its text. It returns nil if err is nil.
func Unusable(err error) error {
	if err == nil {
		return nil
	}
	return unusable{err}
}

type unusable struct{ error }

func (u unusable) Unwrap() []error { return []error{u.error, ErrUnusable} }
