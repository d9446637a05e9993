package transport

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-ml/starling/wire"
)

// Refusal is the error for a handshake or session that either side refused.
type Refusal struct {
	wire.Refuse
	By string // name of the refusing peer; empty for the local one
	// Proved is set if a wire.CodeSameKey refusal came with valid evidence.
	Proved bool
}

// Error returns the reason, with the name of the remote peer if it refused.
func (r *Refusal) Error() string {
	if r.By == "" {
		return r.Text
	}
	return fmt.Sprintf("peer %s refused: %s", r.By, r.Text)
}

// Unexpected returns the error for a packet that the protocol does not allow at this point.
func Unexpected(packet wire.Packet) *wire.Error {
	return &wire.Error{Reason: wire.Schema, Detail: fmt.Sprintf("unexpected packet %T", packet), Lost: true}
}

// IsTimeout reports whether err is a network or context timeout.
func IsTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}
