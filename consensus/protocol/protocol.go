// Package protocol defines the values that cross the boundary of a consensus machine: the events it takes, the
// effects it returns, the messages peers exchange, and the state in a checkpoint. Package consensus has an alias for
// each of them.
//
// Every vector in these values is immutable, so that trainers, links and replicas can share it without copying.
// Events, effects and messages print as one canonical line, which interaction scripts and replays use.
package protocol

// Peer names a peer: a libp2p peer ID, or a short name in a simulation. The byte order of names decides ties and the
// order of sums.
type Peer string

// Time is the driver's clock, in nanoseconds since the start of the run.
type Time int64

// Duration is a length of time in nanoseconds.
type Duration int64

// Second is one second as a Duration.
const Second Duration = 1e9

// Never is later than every other Time.
const Never Time = 1<<63 - 1

// Add returns t+d.
func (t Time) Add(d Duration) Time { return t + Time(d) }

// Sub returns t-u.
func (t Time) Sub(u Time) Duration { return Duration(t - u) }

// Times returns d multiplied by factor, truncated to whole nanoseconds.
func (d Duration) Times(factor float64) Duration { return Duration(factor * float64(d)) }

// MaxLead bounds how far another peer's round, pass or version may be ahead: 35 years at a thousand per second.
// Peers follow the highest counter they see, so without a bound one message could make them all overflow.
const MaxLead = 1 << 40

// TooFarAhead reports whether a remote counter exceeds the local one by more than MaxLead.
func TooFarAhead(remote, local uint64) bool { return remote > local && remote-local > MaxLead }
