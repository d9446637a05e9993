package node

// This file connects package speaker to the script, the mesh and the end of the run.

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/speaker"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// A Role says how a peer with worker.speakers has ended.
type Role struct {
	Speaks  bool `json:"speaks"`
	Trained bool `json:"trained"` // its script has completed its training, even if it has failed afterwards
	Agreed  int  `json:"agreed"`  // the peers that have confirmed its final model, including itself
	// Exact says that its script has itself reached the state of one machine after the run's last step. The script of a
	// peer that has only fetched the final model lacks the log and the best model.
	Exact bool `json:"exact,omitempty"`
}

// speaking is zero without worker.speakers.
type speaking struct {
	speaker     *speaker.Board
	stopSpeaker func()
}

// openSpeaker returns the settings with which the script starts.
func (n *Node) openSpeaker() (config.Worker, error) {
	c := n.config.Worker
	if len(c.Speakers) == 0 || c.Kind != config.KindExec {
		return c, nil
	}
	board := speaker.New(n.config.Name, c.Speakers)
	newDir := environ.SocketDir
	if n.options.Gate != nil {
		newDir = n.options.Gate.SocketDir
	}
	socket, stop, err := speaker.Serve(board, newDir, func(text string) {
		notice.Advice.Sayf(n.options.Say, "warning", "%s", text)
	})
	if err != nil {
		return c, err
	}
	n.speaking = speaking{board, stop}
	c.Env = map[string]string{speaker.Variable: socket}
	maps.Copy(c.Env, n.config.Worker.Env)
	return c, nil
}

// founding makes the initial model of the first speaker that of the run, if the run waits for that peer in any case.
func (n *Node) founding() protocol.Founding {
	c := n.config
	switch speakers := c.Worker.Speakers; {
	case n.speaker == nil || c.Train.MinPeers < len(speakers) || len(speakers) < 2:
		return protocol.FoundsIfFirst
	case speakers[0] == c.Name:
		return protocol.Founds
	}
	return protocol.AwaitsFounder
}

func (n *Node) closeSpeaker() {
	if n.speaker != nil {
		n.stopSpeaker()
	}
}

// linkSpeaker tells the board its neighbours.
func (l *loop) linkSpeaker() {
	if l.speaker == nil {
		return
	}
	var linked []consensus.Peer
	for _, link := range l.mesh.Stats().Neighbours {
		linked = append(linked, link.Peer)
	}
	l.speaker.SetNeighbours(func(to consensus.Peer, message []byte) ([]byte, error) {
		return l.mesh.AskSite(l.ctx, to, message)
	}, linked)
}

// watchSpeaker replaces a speaker that has gone during training. One that has finished keeps its role.
func (l *loop) watchSpeaker() {
	if l.speaker == nil || !l.stepped || !l.trains() || l.idle() {
		return
	}
	var present []string
	for _, row := range l.State().Peers {
		if l.members.Alive(consensus.Peer(row.Peer)) || row.Status == observe.Finished {
			present = append(present, row.Name)
		}
	}
	l.elect(present)
}

// confirmSpeaker replaces a speaker that lacks the final model.
func (l *loop) confirmSpeaker() {
	final := l.machine.Final()
	if l.speaker == nil || final == nil || l.interrupt == nil {
		return
	}
	var present []string
	for _, peer := range l.members.List() {
		if l.members.Alive(peer) && !slices.Contains(l.machine.Unconfirmed(), peer) { // it may have another total
			present = append(present, l.members.GivenName(peer))
		}
	}
	for _, peer := range l.machine.Confirmed() {
		present = append(present, l.members.GivenName(peer))
	}
	l.speaker.SetEarly(final.StoppedAt > 0)
	l.elect(present)
}

func (l *loop) elect(present []string) {
	if previous := l.speaker.Elect(present); previous != "" {
		text := fmt.Sprintf("%s now speaks for the run, because %s is gone", l.config.Name, previous)
		notice.Notice{Kind: notice.Takeover, Label: "speaker", Text: text, Term: l.speaker.Term()}.Say(l.options.Say)
	}
}

// endOf returns the event for a script that has left its loop.
func (l *loop) endOf(last worker.Result) consensus.Event {
	if l.speaker == nil {
		return consensus.Finish{}
	}
	return protocol.EndLoop{Decides: l.speaker.Speaks(), Params: last.Params}
}

func (l *loop) role() *Role {
	if l.speaker == nil {
		return nil
	}
	last := uint64(l.machine.Position())
	if final := l.machine.Final(); final != nil && final.StoppedAt > 0 {
		last = final.StoppedAt
	}
	return &Role{
		Speaks: l.speaker.Speaks(), Trained: l.external.Completed(), Agreed: len(l.machine.Confirmed()),
		Exact: last > 0 && l.report.ScriptedSteps() == last,
	}
}
