package sums

// This file has the messages on a script's connection for sums; see docs/reference/TRAINER.md.

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/internal/summing"
)

// lengths precedes each message, as on the script's first connection.
type lengths struct {
	Body uint32
	Blob uint64
}

const maxBody = 1 << 16

type request struct {
	Kind string `json:"kind"`
	summing.Begin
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
	var l lengths
	if err := binary.Read(in, binary.LittleEndian, &l); err != nil {
		return nil, err
	}
	if l.Body > maxBody {
		return nil, fmt.Errorf("%w: it has %d bytes, and at most %d are allowed", ErrRequest, l.Body, maxBody)
	}
	body := make([]byte, l.Body)
	_, err := io.ReadFull(in, body)
	if err != nil {
		return nil, err
	}
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	switch {
	case r.Kind == "begin" && l.Blob == 0 && r.Valid():
		return r.Begin, nil
	case r.Kind == "submit" && l.Blob == 4*uint64(size):
		r.Values = make([]float32, size)
		_, err = io.ReadFull(in, floats.Bytes(r.Values))
		return r.Submit, err
	case r.Kind == "give" && l.Blob > 0 && l.Blob <= uint64(summing.MaxState(size)):
		state := make([]byte, l.Blob)
		_, err = io.ReadFull(in, state)
		return summing.Give{State: state}, err
	}
	return nil, fmt.Errorf("%w: %.20q with a blob of %d bytes is outside the limits", ErrRequest, r.Kind, l.Blob)
}

func writeInstruction(out io.Writer, i summing.Instruction) error {
	body, err := json.Marshal(i)
	if err != nil {
		return err
	}
	l := lengths{Body: uint32(len(body)), Blob: uint64(len(i.State))}
	parts := net.Buffers{nil, body, i.State}
	for _, chunk := range i.Sum {
		l.Blob += 4 * uint64(len(chunk))
		parts = append(parts, floats.Bytes(chunk))
	}
	if parts[0], err = binary.Append(nil, binary.LittleEndian, l); err == nil {
		_, err = parts.WriteTo(out)
	}
	return err
}
