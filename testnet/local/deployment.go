package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train/task"
)

// deployment holds the local resources of a run: a folder, an identity and ports for each peer, and the start time.
type deployment struct {
	plan      *testnet.Plan
	task      *task.Task // nil for a script
	dir       string
	kept      bool             // the folder outlives the run
	ids       []consensus.Peer // by vertex
	ports     []int            // for libp2p, by vertex
	httpPorts []int            // for http, by vertex
	start     time.Time        // zero until the scripts, if any, have declared their models
	lead      time.Duration    // from the choice of the start time to that time
	delays    *delays          // nil unless a link has a latency
	private   string           // temporary folder for a script's package, sockets and initial model
}

// leadOf returns the time to allow for launching the peers if each takes perPeer of CPU time.
func leadOf(plan *testnet.Plan, perPeer time.Duration) time.Duration {
	return time.Second/2 + perPeer*time.Duration(len(plan.Members))/time.Duration(runtime.GOMAXPROCS(0))
}

func newDeployment(ctx context.Context, plan *testnet.Plan, lead time.Duration) (*deployment, error) {
	d := &deployment{plan: plan, dir: plan.Dir, kept: plan.Dir != "", lead: lead}
	var err error
	if plan.Script == nil {
		if d.task, err = task.Load(ctx, plan.Task); err != nil {
			return nil, err
		}
	}
	if !d.kept {
		if d.dir, err = os.MkdirTemp("", "starling-"); err != nil {
			return nil, fmt.Errorf("make a folder for the peers: %w", err)
		}
	}
	if err := d.allocate(); err != nil {
		_ = d.close() // the first error is the cause
		return nil, err
	}
	if plan.Script == nil {
		d.start = time.Now().Add(lead)
	}
	return d, nil
}

// allocate creates an empty folder and an identity for each peer and finds free ports.
func (d *deployment) allocate() error {
	if err := os.RemoveAll(filepath.Join(d.dir, peersDir)); err != nil {
		return fmt.Errorf("empty the folder of the peers: %w", err)
	}
	for v := range d.plan.Members {
		if err := os.MkdirAll(d.folder(v), 0o755); err != nil {
			return fmt.Errorf("make the folder of a peer: %w", err)
		}
		key, err := gossip.LoadOrCreateKey(filepath.Join(d.folder(v), keyFile))
		if err != nil {
			return err
		}
		d.ids = append(d.ids, key.Peer())
	}
	count := len(d.plan.Members)
	ports, err := freePorts(2 * count)
	if err != nil {
		return err
	}
	d.ports, d.httpPorts = ports[:count], ports[count:]
	if d.plan.Script != nil {
		if d.private, err = environ.SocketDir(); err != nil {
			return fmt.Errorf("make a folder for the sockets of the scripts: %w", err)
		}
	}
	if longestDelay(d.plan) > 0 {
		d.delays, err = newDelays(d.plan, d.ports)
	}
	return err
}

// File names in the folder of a run. Event logs have the same paths as in virtual runs.
const (
	peersDir      = "peers"
	keyFile       = "identity.key"
	configFile    = "agent.yaml"
	eventsFile    = "events.jsonl"
	startFile     = "start"
	checkpointDir = "checkpoints"
)

// folder returns the folder of a peer.
func (d *deployment) folder(vertex int) string {
	return filepath.Join(d.dir, peersDir, d.plan.Members[vertex].Name)
}

// restarts reports whether the schedule restarts any peer.
func (d *deployment) restarts() bool {
	return slices.ContainsFunc(d.plan.Actions, func(a testnet.Action) bool {
		return a.Do == testnet.Restart
	})
}

// close removes the folder unless it is kept.
func (d *deployment) close() error {
	d.delays.close()
	err := os.RemoveAll(d.private)
	if d.kept {
		return err
	}
	return errors.Join(err, os.RemoveAll(d.dir))
}
