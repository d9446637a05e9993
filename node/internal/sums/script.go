package sums

// This file has the messages on a script's connection for sums; see docs/reference/TRAINER.md.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
)

const maxBody = 1 << 16

type request struct {
	Kind string `json:"kind"`
	summing.Begin
	summing.Part
	summing.Submit

	Sample *audit.Sample     `json:"sample"`
	Call   *summing.Exchange `json:"call"`

	Memory *passage `json:"memory"` // in the first begin
	Pieces bool     `json:"pieces"` // likewise: the script reads a state while that arrives
	Shared *place   `json:"shared"` // replaces the blob of part and submit
	Scale  float32  `json:"scale"`  // a factor on the plain values there that may be rounded
	// Overflows says that the agent should not take a value that is not finite for a fault.
	Overflows bool `json:"overflows"`
}

// ErrRequest means that a script has broken the protocol.
var ErrRequest = errors.New("invalid message on the connection for sums")

// script is one connection. One goroutine reads it and runs the upload, and another runs the download.
type script struct {
	*Conversation
	folder string        // for shared memory
	region *region       // or nil; it does not change while the download runs
	credit chan struct{} // has an item for each slot whose part of a sum the script has yet to take

	takesPieces bool // see request.Pieces
	parts       int  // of the current batch

	in     io.Reader
	upload upload

	writing sync.Mutex
	out     io.Writer
}

// ServeScript holds a conversation until the connection ends. The caller must then close that.
func (h *Hub) ServeScript(in io.Reader, out io.Writer) error {
	s := &script{folder: h.Memory, in: in, out: out, credit: make(chan struct{}, slots)}
	r, blob, err := s.read()
	if err != nil {
		return err
	}
	if r.Kind == "outputs" {
		return s.serveOutputs(h, r, blob)
	}
	s.Conversation = h.Attach()
	s.takesPieces = r.Pieces
	if r.Memory != nil {
		err = s.share(*r.Memory)
	}
	ended := make(chan struct{})
	go func() {
		(&download{script: s, ended: ended}).run()
		<-ended
		s.release()
	}()
	defer close(ended)
	defer s.Close()
	defer s.resetUpload()
	for err == nil {
		if err = s.handle(r, blob); err == nil {
			r, blob, err = s.read()
		}
	}
	return err
}

func (s *script) read() (r request, blob uint64, err error) {
	r.Scale = 1
	blob, err = frame.ReadHead(s.in, &r, maxBody)
	if invalid, ok := errors.AsType[frame.InvalidError](err); ok {
		err = fmt.Errorf("%w: %w", ErrRequest, invalid)
	}
	return r, blob, err
}

func (s *script) handle(r request, blob uint64) error {
	size, hasFingerprint := s.upload.shape.Size, (&audit.Sample{Data: r.Batch}).Valid()
	switch {
	case r.Kind == "begin" && blob == 0 && r.Valid():
		s.resetUpload()
		s.upload.shape = r.Offer.Shape
		s.parts = r.Offer.Parts()
		s.Tell(r.Begin)
		return nil
	case r.Kind == "sample" && blob == 0 && r.Sample != nil && r.Sample.Valid():
		s.Tell(summing.Sample{Sample: *r.Sample})
		return nil
	case r.Kind == "part" && blob < 4*uint64(size):
		return s.handlePart(r, int(blob))
	case r.Kind == "submit" && size > 0 && blob <= 4*uint64(size) && (blob > 0 || r.Shared != nil) && hasFingerprint:
		return s.handleSubmit(r, int(blob))
	case r.Kind == "free" && blob == 0:
		s.returnCredit()
		return nil
	case r.Kind == "give" && blob > 0 && blob <= uint64(summing.MaxState(size)):
		return s.handleGive(int(blob))
	}
	return outsideLimits(r, blob)
}

func outsideLimits(r request, blob uint64) error {
	return fmt.Errorf("%w: %.20q with a blob of %d bytes is outside the limits", ErrRequest, r.Kind, blob)
}

func (s *script) handlePart(r request, blob int) error {
	if r.Again {
		s.resetUpload()
		s.Tell(summing.Part{Again: true})
	}
	if err := s.take(r, blob); err != nil || r.Shared == nil {
		return err
	}
	return s.write(slotMessage{Action: "free"})
}

func (s *script) handleSubmit(r request, blob int) error {
	if err := s.take(r, blob); err != nil {
		return err
	}
	r.Submit.Data = s.upload.last()
	r.Faulty = r.Faulty || s.upload.hasOverflow && !r.Overflows
	s.stretch(&r.Submit)
	s.Tell(r.Submit)
	s.resetUpload()
	return nil
}

func (s *script) returnCredit() {
	select {
	case <-s.credit:
	default:
	}
}

// take adds the values of a message to the upload.
func (s *script) take(r request, blob int) error {
	if s.region != nil && blob > 0 {
		return fmt.Errorf("%w: it has a blob, although the script has mapped the shared memory", ErrRequest)
	}
	if r.Shared == nil {
		return s.takeCoded(s.in, blob)
	}
	data, err := s.region.at(*r.Shared)
	switch {
	case err != nil:
		return err
	case s.region.Plain:
		return s.takePlain(data, r.Scale)
	}
	return s.takeCoded(bytes.NewReader(data), len(data))
}

// write sends some messages without blobs at once.
func (s *script) write(bodies ...any) error {
	var all []byte
	for _, body := range bodies {
		head, err := frame.Head(body, 0)
		if err != nil {
			return err
		}
		all = append(all, head...)
	}
	return s.writeBuffers(net.Buffers{all})
}

func (s *script) writeBuffers(buffers net.Buffers) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, err := buffers.WriteTo(s.out)
	return err
}
