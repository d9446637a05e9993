package gossip

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// One of four hosts is limited to 8 Mbit/s on a 50 Mbit/s network. Its links share the limit equally, and control
// packets are not delayed.
func TestBandwidthIsShared(t *testing.T) {
	testkit.Slow(t)
	const (
		params  = 25_000 // 100 kB
		limit   = 1e6
		seconds = 10
	)
	for name, limited := range map[string]func(*Config){
		"upload":   func(c *Config) { c.Upload = limit },
		"download": func(c *Config) { c.Download = limit },
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim simNetwork) {
				var peers []*testPeer
				for host := range 4 {
					c := sim.config(t, host)
					c.Hello.Signature = wire.Signature{{Name: "w", Shape: []int{params}}}
					if host == 0 {
						limited(&c)
					}
					peers = append(peers, openPeer(t, c))
				}
				connect(t, peers...)
				hub, others := peers[0], peers[1:]
				model := make([]float32, params)
				for tick := range uint64(20 * seconds) {
					for _, p := range others {
						from, to := hub, p
						if name == "download" {
							from, to = p, hub
						}
						from.mesh.Send(to.id(), consensus.Estimate{Seq: tick + 1, Params: model}, true)
						from.mesh.Send(to.id(), consensus.Intent{Round: tick}, false)
					}
					time.Sleep(time.Second / 20)
				}
				checkShares(t, peers, limit*seconds/(4*params))
			})
		})
	}
}

// checkShares checks that each link carried an equal share of all the estimates that the limit allows.
func checkShares(t *testing.T, peers []*testPeer, all float64) {
	t.Helper()
	models := map[[2]consensus.Peer]float64{}
	for _, p := range peers {
		p.mu.Lock()
		log := p.log
		p.mu.Unlock()
		for _, event := range log {
			switch e := event.(type) {
			case Down:
				t.Errorf("%s saw %+v", p.mesh.config.Hello.Name, e)
			case Inbound:
				if _, ok := e.Message.(consensus.Estimate); ok {
					models[[2]consensus.Peer{e.From, p.id()}]++
				} else if e.Age > 50*time.Millisecond {
					t.Errorf("a message waited for %v", e.Age)
				}
			}
		}
		for _, n := range p.mesh.Stats().Neighbours {
			if n.RTT > 4*oneWay {
				t.Errorf("a heartbeat took %v", n.RTT)
			}
		}
	}
	for link, got := range models {
		if share := all / 3; got < 0.8*share || got > 1.2*share {
			t.Errorf("%v models went from %s to %s, an equal share is %.1f", got, link[0], link[1], share)
		}
	}
	if len(models) != 3 {
		t.Errorf("models on %d links", len(models))
	}
}

// A goodbye uses the control stream and must not overtake earlier estimates.
func TestCloseFlushesEstimates(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		leaves, stays := sim.modelPeer(t, 0, 25_000), sim.modelPeer(t, 1, 25_000)
		connect(t, leaves, stays)
		for seq := range uint64(3) {
			leaves.mesh.Send(stays.id(), consensus.Estimate{Seq: seq + 1, Params: make([]float32, 25_000)}, false)
			leaves.mesh.Send(stays.id(), consensus.Intent{Round: seq}, false)
		}
		leaves.mesh.Close()
		if down := next[Down](t, stays); down.Reason != DownLeft {
			t.Errorf("%+v", down)
		}
		stays.mu.Lock()
		arrived := 0
		for _, event := range stays.log {
			if _, ok := event.(Inbound); ok {
				arrived++
			}
		}
		stays.mu.Unlock()
		if arrived != 6 {
			t.Errorf("%d of 6 messages arrived before the goodbye", arrived)
		}
	})
}
