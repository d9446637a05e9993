// Package codec compresses the estimates on a link, with error feedback (CHOCO, 1902.00340; DoubleSqueeze,
// 1905.05957). Package vec has the byte formats of the dense, sparse and quantised encodings.
//
// A frame holds the difference from a base, an earlier estimate that the receiver is known to have. Whatever a frame
// omits is therefore part of the next difference. Each frame names its base. A receiver that lacks the base reports
// that and is sent the full estimate, so silent losses do not accumulate.
package codec

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Coder encodes and decodes the estimates of one peer.
type Coder struct {
	codec   vec.Codec
	self    protocol.Peer
	size    int  // parameters in an estimate
	replace bool // a newer estimate may replace a queued one
	serial  bool // see Serialise
	lastID  uint64

	cached []encoding // of the estimate encoded last, most recently used first; see frameFor
}

// encoding is a frame that links with the same base can share.
type encoding struct {
	base   uint64 // an ID, so that the base can be freed
	result *version
	frame  []byte
}

// Link is the codec state for one neighbour. The zero value is a new link, which starts with a full estimate.
type Link struct {
	base     *version   // newest sent version that has arrived
	inFlight []*version // sent after base, oldest first
	deferred bool       // a publish waits for a version in flight
	lastFull uint64     // sequence number of the last estimate sent in full
	fragment int        // codec block: the next fragment to send

	received  []*version // the neighbour's versions that a frame may use as its base
	undecoded uint64     // sequence number of the neighbour's last estimate, if decoding it failed
	pipelined bool       // the neighbour has used a base older than its last estimate
}

// version is an estimate as the receiver decodes it.
type version struct {
	seq      uint64
	id       uint64 // see Coder.identify
	decoded  []float32
	exact    []float32 // at the sender, the estimate before encoding; nil if it was sent in full
	core     []uint32  // codec slim: indices that both ends know
	coreAge  int       // codec slim: frames that have used core
	fragment int       // codec block: the fragment that this version updated
}

// Bounds on the versions of a link. An uplink queues fewer estimates for one neighbour.
const (
	maxInFlight = 8
	maxReceived = 16
)

// New returns a coder for estimates of size parameters. The codec must have its defaults filled in. With replace, the
// uplink may drop a queued estimate in favour of a newer one.
func New(c vec.Codec, self protocol.Peer, size int, replace bool) *Coder {
	return &Coder{codec: c, self: self, size: size, replace: replace}
}

// Serialise makes each link hold one version per direction. The sender encodes an estimate only once the previous
// one has arrived, so neither end needs an older base. This costs a round trip per frame, and a full estimate after a
// loss. It has no effect without replace, because then no estimate may be skipped.
func (c *Coder) Serialise() { c.serial = c.replace }

// Congested reports whether the link must resolve a version in flight before it takes another.
func (c *Coder) Congested(l *Link) bool {
	if c.serial {
		return len(l.inFlight) > 0
	}
	// A second full estimate could replace the first in the queue while a frame already uses the first as its base.
	awaitsBase := c.replace && l.base == nil && len(l.inFlight) > 0 && c.needsBase()
	return awaitsBase || len(l.inFlight) >= maxInFlight
}

func (c *Coder) needsBase() bool { return c.codec.Kind != vec.BF16 }

// Defer records that a publish was withheld from a congested link.
func (l *Link) Defer() { l.deferred = true }

// Deferred reports whether a withheld publish has yet to be encoded.
func (l *Link) Deferred() bool { return l.deferred }

// Encode returns e as it is sent over the link. With full, the link's base is not used.
func (c *Coder) Encode(l *Link, e protocol.Estimate, full bool) protocol.Estimate {
	l.deferred = false
	l.fragment %= max(1, c.codec.Parts) // a checkpoint may have had more fragments
	e.Answer = l.undecoded
	base := l.base
	if full {
		base = nil
	}
	if c.serial {
		l.base = nil
	}
	frame, v := c.frameFor(e, base, l.fragment)
	if !c.replace { // otherwise Resolve advances, so that replacement cannot drop the same fragment every time
		l.fragment++
	}
	l.forget(e.Seq)
	l.inFlight = append(l.inFlight, v)
	if frame == nil {
		l.lastFull, e.Params = e.Seq, v.decoded
		return e
	}
	e.Params, e.Frame = nil, frame
	if c.needsBase() {
		e.Base = base.seq
	}
	return e
}

// frameFor is encodeFrame with a cache. A serial int8 link without a base starts from what another link has decoded.
// The two then share their frames and bases for as long as they carry the same estimates.
func (c *Coder) frameFor(e protocol.Estimate, base *version, fragment int) ([]byte, *version) {
	id := c.identify(base)
	if len(c.cached) > 0 {
		switch last := c.cached[0]; {
		case last.result.seq != e.Seq:
			c.cached = nil
		case c.serial && base == nil && last.base != id && last.result.fragment == fragment &&
			(c.codec.Kind == vec.Int8 || c.codec.Kind == vec.Auto):
			return nil, last.result
		}
	}
	used := encoding{base: id}
	i := slices.IndexFunc(c.cached, func(old encoding) bool { return old.base == id && old.result.fragment == fragment })
	if i >= 0 {
		used = c.cached[i]
		c.cached = slices.Delete(c.cached, i, i+1)
	} else {
		used.frame, used.result = c.encodeFrame(e, base, fragment)
		used.result.fragment = fragment
	}
	c.cached = slices.Insert(c.cached, 0, used)
	return used.frame, used.result
}

// identify returns a number that is unique to a base, or 0 if frames do not depend on one.
func (c *Coder) identify(base *version) uint64 {
	if base == nil || !c.needsBase() {
		return 0
	}
	if base.id == 0 {
		c.lastID++
		base.id = c.lastID
	}
	return base.id
}

// Resolve records that estimate seq has arrived, which makes it the base, or that it never will.
func (c *Coder) Resolve(l *Link, seq uint64, arrived bool) {
	if len(c.cached) > 1 { // the publish is over, and the cache must not keep a frame per link alive
		c.cached = slices.Delete(c.cached, 1, len(c.cached))
	}
	if !arrived {
		l.forget(seq)
	} else if i := index(l.inFlight, seq); i >= 0 {
		l.base = l.inFlight[i]
		l.inFlight = slices.Delete(l.inFlight, 0, i+1) // reslicing would keep their vectors alive
		if c.replace {
			l.fragment = l.base.fragment + 1
		}
	}
}

// Decode replaces the frame in e by its parameters, or returns the reason why it cannot. If resync is true, one end
// lacks a base, and the caller should send its last estimate again under a new sequence number.
func (c *Coder) Decode(l *Link, from protocol.Peer, e *protocol.Estimate) (reason string, resync bool) {
	resync = e.Answer > l.lastFull
	if resync {
		l.base, l.inFlight = nil, nil
	}
	v, reason := c.decodeVersion(l, from, *e)
	if reason != "" {
		l.undecoded = e.Seq
		return reason, resync || reason == protocol.ReasonNoBase
	}
	l.undecoded = 0
	if c.serial && !l.pipelined {
		l.received = nil
	}
	l.remember(v, e.Base)
	e.Params, e.Frame, e.Base, e.Answer = v.decoded, nil, 0, 0
	return "", resync
}

func (c *Coder) decodeVersion(l *Link, from protocol.Peer, e protocol.Estimate) (*version, string) {
	if e.Frame == nil {
		if len(e.Params) != c.size {
			return nil, protocol.ReasonWrongLength
		}
		return &version{seq: e.Seq, decoded: e.Params}, ""
	}

	var base *version
	if c.needsBase() {
		i := index(l.received, e.Base)
		if i < 0 {
			l.pipelined = l.pipelined || len(l.received) > 0 && e.Base < l.received[0].seq
			return nil, protocol.ReasonNoBase
		}
		base = l.received[i]
	}
	v, err := c.decodeFrame(from, e.Seq, e.Frame, base)
	if err != nil {
		return nil, protocol.ReasonMalformed
	}
	return v, ""
}

// Compensate returns the neighbour's parameters shifted by the encoding error of the last frame sent to it. A mix
// then compares the decoded estimates of both ends, so compression does not move their mean.
func (l *Link) Compensate(params []float32) []float32 { return l.Residual().AddAll(params) }

// Residual is the encoding error of a frame. The zero value is no error.
type Residual struct{ decoded, exact []float32 }

// Residual returns the error that Compensate adds.
func (l *Link) Residual() Residual {
	v := l.base
	if len(l.inFlight) > 0 {
		v = l.inFlight[len(l.inFlight)-1]
	}
	if v == nil {
		return Residual{}
	}
	return Residual{v.decoded, v.exact}
}

// Add returns a range of params plus the error. The result is in scratch, or in params if there is no error.
func (r Residual) Add(scratch, params []float32, part vec.Range) []float32 {
	params = params[part.Lo:part.Hi]
	if r.exact == nil {
		return params
	}
	sum := scratch[:len(params)]
	vec.MoveInto(sum, params, 1, r.decoded[part.Lo:part.Hi], r.exact[part.Lo:part.Hi])
	return sum
}

// AddAll returns params plus the error: a new vector, or params if there is no error.
func (r Residual) AddAll(params []float32) []float32 {
	if r.exact == nil {
		return params
	}
	return r.Add(make([]float32, len(params)), params, vec.Range{Hi: len(params)})
}

// AnyReceived reports whether f is true for a received vector that the link keeps as a base.
func (l *Link) AnyReceived(f func([]float32) bool) bool {
	return slices.ContainsFunc(l.received, func(v *version) bool { return f(v.decoded) })
}

// remember adds a received version and drops those that no later frame can use as its base.
func (l *Link) remember(v *version, base uint64) {
	kept := make([]*version, 0, len(l.received)+1)
	for i, old := range l.received {
		if old.seq >= base && old.seq != v.seq && base != 0 && (len(l.received) < maxReceived || i != 1) {
			kept = append(kept, old)
		}
	}
	l.received = append(kept, v)
}

func (l *Link) forget(seq uint64) {
	l.inFlight = slices.DeleteFunc(l.inFlight, func(v *version) bool { return v.seq == seq })
}

func index(versions []*version, seq uint64) int {
	return slices.IndexFunc(versions, func(v *version) bool { return v.seq == seq })
}

// DefaultGamma returns a consensus step size at which the codec converges. The less of the difference a frame
// carries, the smaller the step must be. Slim needs less than top-k because its core set is stale.
func DefaultGamma(c vec.Codec) float64 {
	switch c.Kind {
	case vec.TopK:
		return min(1, 1.5*c.Keep)
	case vec.Slim:
		return 0.6 * c.Keep
	case vec.Fragment:
		return 1 / float64(c.Parts)
	default:
		return 1
	}
}

// MaxGamma returns the largest accepted step size. Simulations with momentum 0.5 converge up to it and diverge at
// 1.3 times as much.
func MaxGamma(c vec.Codec) float64 { return min(1, 1.5*DefaultGamma(c)) }
