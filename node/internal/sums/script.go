package sums

// This file has the messages on a script's connection for sums; see docs/reference/TRAINER.md.

import (
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
)

const maxBody = 1 << 16

type request struct {
	Kind string `json:"kind"`
	summing.Begin
	summing.Part
	summing.Submit
}

// ErrRequest means that a script has broken the protocol.
var ErrRequest = errors.New("invalid message on the connection for sums")

// ServeScript holds a conversation until the connection ends. The caller must then close that.
func (h *Hub) ServeScript(in io.Reader, out io.Writer) error {
	c := h.Attach()
	defer c.Close()
	go func() {
		for i := range c.Instructions() {
			_ = writeInstruction(out, i) // the reader sees a broken connection too
		}
	}()
	for size := 0; ; {
		ev, err := readEvent(in, size)
		if err != nil {
			return err
		}
		if begin, ok := ev.(summing.Begin); ok {
			size = begin.Offer.Size
		}
		c.Tell(ev)
	}
}

// readEvent reads the next message of a script whose gradient has size values.
func readEvent(in io.Reader, size int) (summing.Event, error) {
	var r request
	blob, err := frame.ReadHead(in, &r, maxBody)
	if invalid, ok := errors.AsType[frame.InvalidError](err); ok {
		return nil, fmt.Errorf("%w: %w", ErrRequest, invalid)
	}
	if err != nil {
		return nil, err
	}
	switch {
	case r.Kind == "begin" && blob == 0 && r.Valid():
		return r.Begin, nil
	case r.Kind == "part" && blob < 4*uint64(size):
		r.Part.Data, err = readBlob(in, blob)
		return r.Part, err
	case r.Kind == "submit" && blob > 0 && blob <= 4*uint64(size):
		r.Submit.Data, err = readBlob(in, blob)
		return r.Submit, err
	case r.Kind == "give" && blob > 0 && blob <= uint64(summing.MaxState(size)):
		state, err := readBlob(in, blob)
		return summing.Give{State: state}, err
	}
	return nil, fmt.Errorf("%w: %.20q with a blob of %d bytes is outside the limits", ErrRequest, r.Kind, blob)
}

func readBlob(in io.Reader, size uint64) ([]byte, error) {
	blob := make([]byte, size)
	_, err := io.ReadFull(in, blob)
	return blob, err
}

func writeInstruction(out io.Writer, i summing.Instruction) (err error) {
	blob := len(i.State)
	parts := net.Buffers{nil, i.State}
	for _, chunk := range i.Sum {
		blob += len(chunk)
		parts = append(parts, chunk)
	}
	if parts[0], err = frame.Head(i, uint64(blob)); err == nil {
		_, err = parts.WriteTo(out)
	}
	return err
}
