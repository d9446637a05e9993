package health

import "github.com/starling-ml/starling/consensus/protocol"

// The waits of joining, exchanging and ending share these durations. Those that depend on a link or a step are
// measured.
const (
	// PollInterval is the time between two checks of a peer that waits instead of training.
	PollInterval = protocol.Second / 10
	// MinTimeout covers the delays of scheduling. A peer repeats no request sooner.
	MinTimeout = protocol.Second / 4
	// RepeatInterval is the time after which a peer repeats its status, or stops expecting an immediate answer.
	RepeatInterval = protocol.Second
	// ContactTimeout bounds the wait for a neighbour's first answer.
	ContactTimeout = 5 * protocol.Second
	// AbsenceTimeout bounds the wait for a member that has no link, or does not take part.
	AbsenceTimeout = 10 * protocol.Second
	// MaxLatency is the longest that a healthy link is expected to delay a message.
	MaxLatency = 30 * protocol.Second
	// RequestTimeout bounds the wait for the answer to one request.
	RequestTimeout = 2 * MaxLatency
	// StallTimeout bounds any wait without progress, whatever the neighbours report.
	StallTimeout = 600 * protocol.Second
)
