package consensus

import "github.com/starling-ml/starling/consensus/shard"

// Pool describes pooled data.
type Pool = shard.Pool

// shardHost is the machine as package shard sees it.
type shardHost struct{ m *Machine }

func (h shardHost) Self() Peer                         { return h.m.config.Self }
func (h shardHost) Now() Time                          { return h.m.now }
func (h shardHost) Emit(e Effect)                      { h.m.emit(e) }
func (h shardHost) Flood(message Message, except Peer) { h.m.flood(message, except) }
func (h shardHost) Membership() Rewired {
	return Rewired{Epoch: h.m.view.epoch, Members: h.m.view.members, Roster: h.m.view.roster}
}
