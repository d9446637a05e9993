package admission

import (
	"errors"
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// ReportError handles an error from a handshake or stream: it reports permanent refusals, penalises invalid
// packets, acts on a duplicate identity and logs network errors. It ignores temporary refusals.
func (c *Controller) ReportError(id peer.ID, err error) {
	var refuse *transport.Refusal
	var bad *wire.Error
	switch {
	case errors.As(err, &refuse) && refuse.Code == wire.CodeSameKey:
		if refuse.Proved {
			c.withdraw(refuse)
		} else if refuse.By != "" {
			c.Penalise(id, &wire.Error{Reason: wire.Token, Detail: "no proof that another agent uses this identity", Lost: true})
		}
	case errors.As(err, &refuse):
		if !refuse.Code.Temporary() {
			c.Reject(id, refuse.Code.Reason(), refuse.Error(), 1)
		}
	case errors.As(err, &bad):
		c.Penalise(id, bad)
	default:
		c.host.Log.Debug("handshake interrupted", zap.Stringer("peer", id), zap.Error(err))
	}
}

// Penalties for one invalid packet.
const (
	minorPenalty = 1.0
	majorPenalty = 4.0 // the packet made the stream unusable
)

// Penalise reports an invalid packet and raises its sender's score. It returns true if the sender is banned.
func (c *Controller) Penalise(id peer.ID, bad *wire.Error) bool {
	c.Reject(id, bad.Reason, bad.Detail, 1)
	weight := minorPenalty
	if bad.Lost {
		weight = majorPenalty
	}
	return c.addPenalty(id, weight, "too many bad packets, the last: "+bad.Error())
}

// Ban bans a peer regardless of its score.
func (c *Controller) Ban(id peer.ID, detail string) { c.addPenalty(id, BanScore, detail) }

// Banned reports whether connections with a peer are currently refused.
func (c *Controller) Banned(id peer.ID) bool { return c.Gater.bans.banned(id, time.Now()) }

// addPenalty raises a peer's score and reports whether it is banned. It notifies and disconnects a newly banned peer.
func (c *Controller) addPenalty(id peer.ID, weight float64, detail string) bool {
	banned, length := c.Gater.bans.add(id, weight, time.Now())
	if length == 0 {
		return banned
	}
	c.host.Log.Warn("peer banned", zap.Stringer("peer", id), zap.Duration("for", length), zap.String("after", detail))
	why := wire.NewRefuse(wire.CodeBanned, "banned for %v after %s", length, detail)
	c.host.Go(func() { // asynchronous: the caller may be serving this connection
		c.config.OnBan(id, *why)
		c.host.Disconnect(id)
	})
	return true
}

// Reject counts, logs and reports refused packets or handshakes. It does not penalise the peer.
func (c *Controller) Reject(id peer.ID, reason wire.Reason, detail string, count int) {
	c.CountRejected(reason, count)
	c.config.OnReject(id, reason, detail, count)
	c.host.Log.Info("rejected",
		zap.Stringer("peer", id), zap.String("reason", string(reason)), zap.String("detail", detail))
}

// CountRejected adds to the totals of Rejected without reporting a peer.
func (c *Controller) CountRejected(reason wire.Reason, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejected[reason] += int64(count)
}

// Rejected returns the number of rejections for every reason.
func (c *Controller) Rejected() map[wire.Reason]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rejected)
}
