package transport

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-ml/starling/wire"
)

// refusal is a handshake that ended with a reason.
type Refusal struct {
	wire.Refuse
	By string // name of the peer that refused; empty when it was this one
	// Proved says that another agent uses this identity: its own words sealed with the key, came too.
	Proved bool
}

func (r *Refusal) Error() string {
	if r.By == "" {
		return r.Text
	}
	return fmt.Sprintf("peer %s refused: %s", r.By, r.Text)
}

func Unexpected(packet wire.Packet) *wire.Error {
	return &wire.Error{Reason: wire.Schema, Detail: fmt.Sprintf("%T at the wrong place", packet), Lost: true}
}

func IsTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}
