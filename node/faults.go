package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
)

// HTTP routes by which a testnet controls an agent process. They require testnet.control.
const (
	// ComputePath takes POST ?factor=10, which makes local steps ten times longer.
	ComputePath = "/api/v1/testnet/compute"
	// AttackPath takes POST ?kind=sign-flip, which calls Node.Attack.
	AttackPath = "/api/v1/testnet/attack"
	// StandingPath answers GET with the output of Standing.Write. With ?params=none it leaves out the parameters.
	StandingPath = "/api/v1/testnet/standing"
	// RowPath answers GET with Node.Row as JSON.
	RowPath = "/api/v1/testnet/row"
)

// handleControl registers the testnet's routes.
func (n *Node) handleControl() {
	n.server.Handle("POST "+ComputePath, controlHandler(func(query url.Values) error {
		factor, err := strconv.ParseFloat(query.Get("factor"), 64)
		if err != nil {
			return err
		}
		return n.Slow(factor)
	}))
	n.server.Handle("POST "+AttackPath, controlHandler(func(query url.Values) error {
		return n.Attack(query.Get("kind"))
	}))
	n.server.Handle("GET "+StandingPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		s := n.Standing()
		if r.URL.Query().Get("params") == "none" {
			s.Params = nil
		}
		s.Write(w) //nolint:errcheck // the client is gone
	}))
	n.server.Handle("GET "+RowPath, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(n.Row()) //nolint:errcheck,errchkjson // every Number encodes, so the client is gone
	}))
}

// controlHandler calls do with the query and answers 400 if it fails.
func controlHandler(do func(query url.Values) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := do(r.URL.Query()); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
}

// Slow multiplies the duration of local steps by factor. It requires worker.compute.step.
func (n *Node) Slow(factor float64) error {
	if n.clock == nil {
		return fmt.Errorf("slow %g: steps are not paced; set worker.compute.step", factor)
	}
	n.clock.Slow(factor)
	return nil
}

// Pause suspends training and mixing until Resume. Unlike those of a stopped process, the node's links stay up.
func (n *Node) Pause() { n.paused.CompareAndSwap(nil, new(make(chan struct{}))) }

// Resume ends a pause, if there is one.
func (n *Node) Resume() {
	if resumed := n.paused.Swap(nil); resumed != nil {
		close(*resumed)
	}
}

func (n *Node) waitWhilePaused(ctx context.Context) {
	if resumed := n.paused.Load(); resumed != nil {
		select {
		case <-*resumed:
		case <-ctx.Done():
		}
	}
}

// Adversary makes a testnet peer Byzantine by rewriting the effects of its state machine. It may also have a method
// Learns(data.Subset) data.Subset, which poisons the training data, and a method Rate() int, which throttles the uplink
// to that many bytes per second.
type Adversary interface {
	// Alter returns the effects to apply in place of those that the machine returned for ev.
	Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect
}

// dataPoisoner is an Adversary that alters the peer's training data.
type dataPoisoner interface {
	Learns(own data.Subset) data.Subset
}

// slowSender is an Adversary that sends at a limited rate, in bytes per second.
type slowSender interface{ Rate() int }

// errNoAdversary is returned by Attack outside a testnet.
var errNoAdversary = errors.New("attacks are available only in a testnet")

// Attack makes this peer Byzantine from now on. Options.Adversary resolves kind.
func (n *Node) Attack(kind string) error {
	if n.options.Adversary == nil || n.honest == nil && n.external == nil {
		return errNoAdversary
	}
	a, err := n.options.Adversary(kind, n.ID(), n.config.Train.Seed)
	if err != nil {
		return err
	}
	if _, poisons := a.(dataPoisoner); poisons && n.external != nil {
		return fmt.Errorf("attack %s changes the data, which a script reads itself: use another kind", kind)
	}
	if n.external == nil {
		if err := n.trainFor(a); err != nil {
			return err
		}
	}
	rate := 0
	if d, ok := a.(slowSender); ok {
		rate = d.Rate()
	}
	n.mesh.Throttle(rate)
	n.adversary.Store(&a)
	return nil
}

// trainFor makes a built-in model train on the data that an adversary chooses.
func (n *Node) trainFor(a Adversary) error {
	shard, err := n.shard()
	if err != nil {
		return fmt.Errorf("partition the data: %w", err)
	}
	trainer := n.honest
	if s, ok := a.(dataPoisoner); ok {
		if trainer, err = n.task.Trainer(s.Learns(shard), n.config.Train.Seed, n.stream()); err != nil {
			return err
		}
	}
	n.local.SetTrainer(trainer)
	return nil
}

// alter passes effects through the adversary, if any.
func alter(a *Adversary, ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	if a != nil && *a != nil {
		return (*a).Alter(ev, effects)
	}
	return effects
}

// joinSnapshots returns the state offered to joining peers. An adversary alters it as it would an estimate.
func (l *loop) joinSnapshots() []consensus.Snapshot {
	all := l.machine.Snapshots()
	a := l.adversary.Load()
	if a == nil || *a == nil {
		return all
	}
	var snapshots []consensus.Snapshot
	for _, s := range all {
		said := consensus.Send{Message: consensus.Estimate{Seq: s.Seq, Round: s.Round, Steps: s.Steps, Params: s.Params}}
		for _, effect := range alter(a, consensus.Wake{}, []consensus.Effect{said}) {
			send, ok := effect.(consensus.Send)
			if e, is := send.Message.(consensus.Estimate); ok && is {
				snapshots = append(snapshots, consensus.Snapshot{
					Origin: s.Origin, Seq: e.Seq, Round: e.Round, Steps: e.Steps, Params: e.Params, Lineage: s.Lineage,
				})
				break
			}
		}
	}
	return snapshots
}
