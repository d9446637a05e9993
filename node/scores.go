package node

// This file pools the held-out scores of the sites of a run that trains on tables.

import (
	"context"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/wire"
)

// scoreTimeout bounds an exchange of scores, and the wait for the final ones.
const scoreTimeout = 3 * time.Second

// Scores returns the latest held-out scores of all sites, or nil unless the node trains on its own table. It is safe
// for concurrent use.
func (n *Node) Scores() *observe.Scores {
	if final := n.finalScores.Load(); final != nil || n.scores == nil {
		return final
	}
	var members []consensus.Peer
	for _, m := range n.mesh.Members() {
		members = append(members, m.Peer)
	}
	return n.scores.Scores(members)
}

// shareScore passes a score to the neighbours in the background.
func (l *loop) shareScore(s train.Score) {
	if l.scores == nil {
		return
	}
	l.scores.Record(s, "", time.Now())
	go func(ctx context.Context, neighbours []consensus.Peer) {
		ctx, cancel := context.WithTimeout(ctx, scoreTimeout)
		defer cancel()
		l.scores.Exchange(ctx, l.mesh.AskSite, neighbours)
	}(l.ctx, l.neighbours)
}

// shareFinalScore returns the function that exchanges the final scores, which must be called before the mesh closes. It
// waits for the other sites only if the run has ended for them too.
func (l *loop) shareFinalScore(r Result) (exchange func()) {
	if l.scores == nil || r.Score == nil {
		return func() {}
	}
	l.scores.Record(*r.Score, wire.ParamsHash(r.Params).String(), time.Now())
	members, neighbours := l.members.List(), l.neighbours
	expected := slices.DeleteFunc(slices.Clone(members), func(p consensus.Peer) bool {
		job, _ := l.machine.Job()
		return l.interrupt == nil || l.alreadyFinished || !l.members.Alive(p) || !job.Done() && !l.machine.Finished(p)
	})
	l.finalScores.Store(l.scores.Scores(members))
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), scoreTimeout)
		defer cancel()
		l.scores.Conclude(ctx, l.mesh.AskSite, neighbours, expected)
		l.finalScores.Store(l.scores.Scores(members))
	}
}
