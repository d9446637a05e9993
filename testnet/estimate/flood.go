package estimate

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// maxFloodCopies is the number of messages per round, if every peer floods one, beyond which duplicates are not
// simulated. On a complete graph that number is the cube of the number of peers.
const maxFloodCopies = 50_000

// floodFilter lets only the first copy of a flooded message travel to each peer. Receivers ignore the other copies,
// so the estimate omits only their bandwidth and the chance that one overtakes the first.
type floodFilter struct {
	peers  int
	sentTo map[consensus.Message]map[consensus.Peer]bool
}

func newFloodFilter(peers int) floodFilter {
	return floodFilter{peers, map[consensus.Message]map[consensus.Peer]bool{}}
}

func (f floodFilter) apply(from consensus.Peer, effects []consensus.Effect) []consensus.Effect {
	var message consensus.Message // copies are adjacent, so one lookup serves them all
	var sentTo map[consensus.Peer]bool
	return slices.DeleteFunc(effects, func(e consensus.Effect) bool {
		send, _ := e.(consensus.Send)
		switch send.Message.(type) {
		case consensus.Done, consensus.Established, consensus.Speed:
		default:
			return false
		}
		if send.Message != message {
			if message = send.Message; f.sentTo[message] == nil {
				f.sentTo[message] = map[consensus.Peer]bool{from: true}
			}
			sentTo = f.sentTo[message]
		}
		if len(sentTo) == f.peers || sentTo[send.To] {
			return true
		}
		sentTo[send.To] = true
		return false
	})
}
