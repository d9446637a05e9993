package node

import (
	"fmt"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/wire"
)

// onMeshEvent dispatches an event of the mesh.
func (l *loop) onMeshEvent(ev gossip.Event) {
	switch e := ev.(type) {
	case gossip.Up:
		l.onLinkUp(e)
		l.linkSpeaker()
	case gossip.Down:
		l.onLinkDown(e)
		l.linkSpeaker()
	case gossip.Inbound:
		l.metrics.CountExchange("received", "ok")
		l.noteFinished(e)
		l.step(consensus.Received{From: e.From, Message: e.Message})
	case gossip.Delivered:
		l.metrics.CountExchange("sent", "ok")
		l.step(consensus.Sent{To: e.To, Seq: e.Seq})
	case gossip.Undelivered:
		l.onUndelivered(e)
	case gossip.MembersChanged:
		l.unreachable = e.Unmet
		if l.members.Update(e, time.Now()) {
			l.onMembersChanged()
		}
	case gossip.Rejected:
		l.meter.Emit(l.now(), observe.FrameReject{
			Peer: string(e.Peer), Reason: string(e.Reason), Detail: e.Detail, Count: e.Count,
		})
		l.report.Rejected(e)
	case gossip.Heard:
		l.onSummary(e)
	case gossip.Wanted:
		e.Answer(l.joinSnapshots())
	case gossip.Served:
		l.report.Served(e)
	case gossip.SameKey:
		l.report.DuplicateIdentity(e)
	case nil: // closed
		l.abort(reasonStopped)
	default:
		panic(fmt.Sprintf("node: unknown event %T", ev))
	}
}

func (l *loop) onLinkUp(e gossip.Up) {
	l.members.SetName(e.Peer, e.Name)
	l.meter.Emit(l.now(), observe.Link{Up: true, Peer: string(e.Peer), Path: string(e.Path)})
	l.report.LinkUp(e)
	l.noteSums(e)
	l.step(l.joined(e))
}

func (l *loop) onLinkDown(e gossip.Down) {
	l.meter.Emit(l.now(), observe.Link{Peer: string(e.Peer), Reason: string(e.Reason)})
	if takes := l.report.Parted(e.Peer); l.machine.Finished(e.Peer) && e.Reason != gossip.DownBanned {
		l.options.Say("left       %s has finished", l.members.Name(e.Peer))
	} else if e.Reason != gossip.DownRewired && !takes {
		l.report.Left(e)
	}
	l.step(consensus.Left{Peer: e.Peer, Cause: l.departure(e)})
	delete(l.withoutSums, e.Peer)
	if e.Reason == gossip.DownLeft && l.members.Leave(e.Peer, time.Now()) {
		l.onMembersChanged()
	}
}

// departure translates the reason for which a link went down.
func (l *loop) departure(e gossip.Down) consensus.Departure {
	switch {
	case e.Reason == gossip.DownBanned:
		return consensus.Banned
	case e.Reason == gossip.DownLeft:
		return consensus.Graceful
	case e.Reason == gossip.DownRewired && l.members.Alive(e.Peer) && !l.members.HasLeft(e.Peer):
		return consensus.Moved
	}
	return consensus.LinkLost
}

func (l *loop) onUndelivered(e gossip.Undelivered) {
	outcome := "late"
	if e.Reason == gossip.Refused {
		outcome = "rejected"
	}
	l.metrics.CountExchange("sent", outcome)
	l.step(consensus.SendFailed{To: e.To, Seq: e.Seq})
}

// onMembersChanged rebuilds the graph and passes it to the machine.
func (l *loop) onMembersChanged() {
	// The links stay as they are during a final average, and until the trainer is dismissed or the mesh closes.
	l.rewireDue = l.machine.NeedsLinks()
	leaving := l.machine.Phase() == lifecycle.Ended && !l.idle()
	if l.rewireDue || leaving {
		return
	}
	for _, change := range l.members.Changes(l.loggedMembers) {
		l.meter.Emit(l.now(), change)
	}
	l.loggedMembers = l.members.List()
	r, err := l.rewire()
	if err != nil {
		l.report.WarnLimited("W101", "topology", err.Error()+"; keeping the previous graph")
		return
	}
	l.meter.ClearWarning("W101")
	if l.machine.AwaitsState() || l.idle() {
		return
	}
	l.report.Rewired(len(r.Members), len(l.neighbours))
	l.step(r)
}

// expel temporarily bans a neighbour that sent an invalid estimate.
func (l *loop) expel(e consensus.Expel) {
	detail := observe.DescribeRejection(e)
	l.mesh.Expel(e.Peer, detail)
	l.report.Rejected(gossip.Rejected{Peer: e.Peer, Reason: wire.Reason(e.Reason), Detail: detail})
}
