package wire

import "fmt"

// Reason classifies a refused packet. The set is closed, so that it can label a metric.
type Reason string

// Reasons.
const (
	Token    Reason = "token"    // the peer is not admitted: another run, not a neighbour, or banned
	Schema   Reason = "schema"   // the packet is malformed, or belongs to another model
	NaN      Reason = "nan"      // a value is not finite
	Checksum Reason = "checksum" // the packet was corrupted in transit
	Replay   Reason = "replay"   // the estimate is not newer than the previous one
	Size     Reason = "size"     // a length is outside the limits
	Rate     Reason = "rate"     // the peer exceeded its rate limit; it is delayed or ignored, not banned
)

// Reasons lists all reasons in the order of their numbers on the wire, which start at 1.
func Reasons() []Reason { return []Reason{Token, Schema, NaN, Checksum, Replay, Size, Rate} }

// Error describes a refused packet.
type Error struct {
	Reason Reason
	Detail string
	// Lost means that the reader cannot find the start of the next packet, so the stream must be closed. Otherwise the
	// packet was read completely, and reading can continue.
	Lost bool
	// Seq is the sequence number of a refused estimate whose checksum was valid, so that the receiver can send an Ack.
	Seq uint64
}

// Error implements error.
func (e *Error) Error() string { return string(e.Reason) + ": " + e.Detail }

func refused(reason Reason, format string, args ...any) *Error {
	return &Error{Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

func fatal(reason Reason, format string, args ...any) *Error {
	return &Error{Reason: reason, Detail: fmt.Sprintf(format, args...), Lost: true}
}
