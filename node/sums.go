package node

// This file connects package sums to the mesh, the trainer and the lifecycle.

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/sums"
	"github.com/starling-ml/starling/node/internal/worker"
)

// sumsSetting is among the advisory settings of a peer that sums gradients.
const sumsSetting = "sums=1"

// sharing is zero unless the settings allow shared batches.
type sharing struct {
	hub         *sums.Hub
	sumsView    summing.View            // the last that the hub has got
	withoutSums map[consensus.Peer]bool // linked neighbours that lack sumsSetting
}

func (n *Node) openSums() {
	batches := n.config.Train.Batches
	if !n.clocked() || !batches.MayShare() || !floats.LittleEndian() {
		return
	}
	dial := func(ctx context.Context, to consensus.Peer) (io.ReadWriteCloser, error) {
		return n.mesh.OpenSums(ctx, to)
	}
	config := summing.Config{
		Self: n.ID(), Forced: batches == consensus.SharedBatches, MinBits: gradient.AtLeast(n.config.Train.MinBits),
	}
	n.hub = sums.New(config, dial, n.options.Log)
	n.hub.Memory = string(n.config.Worker.Memory)
	n.hub.Notify = func(e summing.Notice) {
		kind := notice.Own // the donor or the leader, which need not be the peer that a launcher shows
		if e.IsWarning {
			kind = notice.Warning
		}
		kind.Sayf(n.options.Say, "batches", "%s", e.Text)
	}
	n.withoutSums = map[consensus.Peer]bool{}
}

// scriptSums returns remote.Config.Sums.
func (n *Node) scriptSums() func(io.Reader, io.Writer) {
	if n.hub == nil {
		return nil
	}
	return func(in io.Reader, out io.Writer) {
		if err := n.hub.ServeScript(in, out); errors.Is(err, sums.ErrRequest) {
			notice.Warning.Sayf(n.options.Say, "trainer", "%v; this peer now takes whole batches", err)
		}
	}
}

func (l *loop) noteSums(e gossip.Up) {
	if l.hub != nil && !slices.Contains(strings.Fields(e.Settings), sumsSetting) {
		l.withoutSums[e.Peer] = true
	}
}

// updateSums runs after each step of the machine.
func (l *loop) updateSums() {
	if l.hub == nil {
		return
	}
	s := l.machine.Sharing(nil)
	view := summing.View{Peers: s.Peers, Training: s.Training, Obstacle: s.Obstacle, Total: s.Total}
	view.Speaks = l.speaker != nil && l.speaker.Speaks()
	linked := len(view.Peers)
	view.Peers = slices.DeleteFunc(view.Peers, func(peer consensus.Peer) bool { return l.withoutSums[peer] })
	if len(view.Peers) < linked {
		view.Obstacle = "another peer does not sum gradients; check its train.batches, and upgrade it if it has 0.4.0"
	}
	if l.adversary.Load() != nil {
		view.Obstacle = cmp.Or(view.Obstacle, summing.UnderAttack)
	}
	if !view.Equal(l.sumsView) {
		l.sumsView = view
		l.hub.SetView(view)
	}
}

// describeSharing adds what the hub knows to the result of a block, and reports it.
func (l *loop) describeSharing(r *worker.Result) {
	if r.Steps == 0 {
		return
	}
	if l.hub == nil || !r.Course.Layout.Divisible() {
		l.report.Sharing(summing.Report{})
		return
	}
	last, whole := l.hub.LastStep()
	if last.Division.Shared() || last.Solo != "" || last.Loads {
		r.Course.Work = whole.Times(float64(r.Steps))
	}
	l.report.Sharing(last)
}
