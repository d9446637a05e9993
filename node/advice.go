package node

import (
	"fmt"
	"strings"

	"github.com/starling-ml/starling/consensus"
)

const (
	// maxSuspects bounds the suspects that a peer remembers.
	maxSuspects = 32
	// scalingPeers is the size of a run from which a larger learning rate is advised.
	scalingPeers = 4
)

// advice records what the user has been told, so that nothing is repeated.
type advice struct {
	suspects int // peers in the last warning about suspects
	peers    int // size of the run at the last advice on the learning rate
}

// advise names the settings that the run's measurements call for.
func (l *loop) advise() {
	if suspects := l.counters.read().Suspects; len(suspects) > l.advice.suspects {
		l.advice.suspects = len(suspects)
		names := make([]string, len(suspects))
		for i, peer := range suspects {
			names[i] = l.members.Name(peer)
		}
		text := fmt.Sprintf("estimates of %s are too far away for training to explain, and damage the model: %s",
			strings.Join(names, ", "), consensus.RobustAdvice(len(names)))
		l.meter.Warn(l.now(), "W115", text)
		l.options.Say("suspect    %s", text)
	}
	if peers := len(l.members.List()); peers >= max(scalingPeers, 2*l.advice.peers) {
		l.advice.peers = peers
		l.options.Say("advice     %s", consensus.ScalingAdvice(1, peers))
	}
}
