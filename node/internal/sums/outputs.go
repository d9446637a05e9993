package sums

// This file serves the connection on which a script exchanges the outputs of divided calls. It is a further one,
// because a script without a portion gets its sum before it makes the calls of that step.

import (
	"fmt"
	"io"
	"net"

	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
)

// outputsReply precedes the data of all peers.
type outputsReply struct {
	Sizes []int `json:"sizes"`
}

// serveOutputs answers a request and all that follow it.
func (s *script) serveOutputs(h *Hub, r request, blob uint64) (err error) {
	for err == nil {
		if err = s.exchange(h, r, blob); err == nil {
			r, blob, err = s.read()
		}
	}
	return err
}

func (s *script) exchange(h *Hub, r request, blob uint64) error {
	if r.Kind != "outputs" || r.Call == nil || !r.Call.Valid() || blob > summing.MaxOutput {
		return outsideLimits(r, blob)
	}
	r.Call.Data = make([]byte, blob)
	if _, err := io.ReadFull(s.in, r.Call.Data); err != nil {
		return err
	}
	outputs, isAnswered := <-h.exchange(*r.Call)
	if !isAnswered {
		return fmt.Errorf("%w: another connection exchanges outputs", ErrRequest)
	}
	reply := outputsReply{Sizes: make([]int, len(outputs))}
	for i, data := range outputs {
		reply.Sizes[i] = len(data)
	}
	head, err := frame.Head(reply, sizeOf(outputs))
	if err != nil {
		return err
	}
	return s.writeBuffers(append(net.Buffers{head}, outputs...))
}

// exchange returns the channel for the answer. A further exchange closes that, if it has had none.
func (h *Hub) exchange(e summing.Exchange) <-chan summing.Outputs {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outputs != nil {
		close(h.outputs)
	}
	answer := make(chan summing.Outputs, 1)
	h.outputs = answer
	h.step(e)
	return answer
}
