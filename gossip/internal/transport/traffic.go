package transport

import (
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Traffic counts a host's bytes in one direction. Frame counts packets with parameters, Control all others.
type Traffic struct{ Frame, Control atomic.Int64 }

func (t *Traffic) add(packet wire.Packet, bytes int) {
	if HasParams(packet) {
		t.Frame.Add(int64(bytes))
	} else {
		t.Control.Add(int64(bytes))
	}
}

// HasParams reports whether a packet is an estimate or a range of one.
func HasParams(packet wire.Packet) bool {
	frame, _ := packet.(wire.Frame)
	_, isEstimate := frame.Message.(consensus.Estimate)
	_, isRange := packet.(wire.Range)
	return isEstimate || isRange
}

// Activity records the bytes of one or more streams, and when the last one arrived.
type Activity struct {
	Sent, Received atomic.Int64
	lastRead       atomic.Int64 // a Clock value
}

// NewActivity returns an Activity whose idle time starts now.
func NewActivity() *Activity {
	a := &Activity{}
	a.lastRead.Store(Clock())
	return a
}

// Idle returns the time since the last byte arrived.
func (a *Activity) Idle() time.Duration { return time.Duration(Clock() - a.lastRead.Load()) }
