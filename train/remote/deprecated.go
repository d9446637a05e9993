package remote

import "github.com/starling-ml/starling/train/tensor"

// Door is the former name of [Listener].
//
// Deprecated: Use Listener.
type Door = Listener

// Want calls [Listener.RequireModel].
//
// Deprecated: Use RequireModel.
func (l *Listener) Want(model []tensor.Spec) { l.RequireModel(model) }

// WantIdentity calls [Listener.RequireIdentity].
//
// Deprecated: Use RequireIdentity.
func (l *Listener) WantIdentity(id tensor.Identity) { l.RequireIdentity(id) }

// Unfit calls [Listener.Incompatible].
//
// Deprecated: Use Incompatible.
func (l *Listener) Unfit() bool { return l.Incompatible() }

// Lend calls [Trainer.RunAhead].
//
// Deprecated: Use RunAhead.
func (t *Trainer) Lend(p Place, more int) error { return t.RunAhead(p, more) }
