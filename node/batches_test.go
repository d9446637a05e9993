package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
)

func TestBuiltinPeersShareTheRowsOfEachBatch(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var peers []*running
		var said [2]console
		for i, name := range []string{"a", "b"} {
			c := oneJob(sim.config(t, name), "auto", 2)
			c.Train.Batches = consensus.AutoBatches
			c.Train.Stop.Steps = 40
			c.Train.Task.Batch = 32
			c.Worker.Compute.Step.Duration = settings.Duration(time.Second)
			if i > 0 {
				c.Network.Peers = peers[0].Addrs()
			}
			peers = append(peers, startWithConsole(t, c, &said[i]))
		}
		for i, p := range peers {
			<-p.done
			check(t, p.err)
			text := said[i].text()
			shared := strings.Contains(text, "2 peers divide the 32 rows") && !strings.Contains(text, "not much shorter") &&
				strings.Contains(text, "sharing batches with 1 neighbour")
			if !shared || !slices.Equal(p.result.Params, peers[0].result.Params) {
				t.Errorf("peer %d did not share to the end, or has another model:\n%s", i, text)
			}
		}
	})
}
