package remote

import (
	"io"
	"slices"
)

// Copies reports whether the trainer takes the values of a declared tensor from the peer whose model it gets.
func (t *Trainer) Copies(name string) bool { return slices.Contains(t.hello.Copy, name) }

// HasBuffers reports whether the trainer needs anything but the parameter vector from the peer whose model it gets.
func (t *Trainer) HasBuffers() bool { return t.hello.Buffers || len(t.hello.Copy) > 0 }

// SaveBuffers writes a safetensors file with the trainer's undeclared buffers to w, or nothing. It returns the names of
// the declared tensors that a joining peer may take now. An error of w leaves the trainer attached.
func (t *Trainer) SaveBuffers(w io.Writer) (offered []string, err error) {
	if !t.hello.Buffers {
		return t.hello.Copy, nil
	}
	to := &sink{kind: "buffers", size: anySize, w: w}
	if err := t.link.askInto(Message{Kind: "collect"}, to); err != nil {
		return nil, t.explain(err)
	}
	return slices.DeleteFunc(to.copy, func(name string) bool { return !t.Copies(name) }), to.err
}

// LoadBuffers sends the trainer a file like that of SaveBuffers, unless it has no use for one. donor names the peer
// that the file is from, and is empty for the trainer's own. An error of the file disconnects the trainer.
func (t *Trainer) LoadBuffers(donor string, file *io.SectionReader) error {
	if !t.hello.Buffers || file.Size() == 0 {
		return nil
	}
	return t.stream(Message{Kind: "buffers", Name: donor}, file, file.Size())
}
