package node

import "errors"

// ErrConfig is wrapped by the error of Open when the configuration refers to something unusable, such as a bad key.
var ErrConfig = errors.New("the configuration does not fit")

// configError marks an error as an ErrConfig without changing its text.
type configError struct{ error }

func (m configError) Unwrap() []error { return []error{ErrConfig, m.error} }
