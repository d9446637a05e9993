package storm

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

// A meeting is a network in which models with different histories meet. Its peers initialise their models independently
// and start in any order. Some return with old checkpoints, pause, are cut off, or leave while others fetch from them.
// meeting_checker.go has the invariants.

const (
	meetingStep   = consensus.Second / 10
	meetingFaults = 90 * consensus.Second // the period in which peers start and faults happen
	meetingRest   = 90 * consensus.Second // the period without faults that follows
)

// meetingRecipes have no state beside the estimate. The default recipes are drawn most often.
var meetingRecipes = []string{
	"auto", "auto", "auto", "auto", "trickle", "trickle", "trickle", "trickle", "pulse", "cutoff", "dpsgd", "backup",
}

// TryMeeting generates and runs the meeting of a seed.
func TryMeeting(root uint64) (Outcome, error) { return tryMeeting(context.Background(), root, nil) }

func tryMeeting(ctx context.Context, root uint64, observer sim.Observer) (o Outcome, err error) {
	d := generator{seed.Stream(root, "meeting")}
	config, err := d.meeting(root)
	if err != nil {
		return o, err
	}
	c := newMeetingChecker(ctx, config, observer)
	err = d.runMeeting(c, config)
	return Outcome{Seed: root, Recipe: config.Options.Recipe, Peers: len(config.Peers), Report: c.report()}, err
}

// runMeeting schedules the starts and the faults, and runs them.
func (d generator) runMeeting(c *meetingChecker, config sim.Config) error {
	defer c.recordPanic()
	if err := c.start(config, c.observe); err != nil {
		return err
	}
	for _, p := range config.Peers {
		c.at(d.moment().Times(pick(d, 0, 0.001, 0.05, 0.3, 1)), func() error { return c.network.Restart(p.Name, true) })
	}
	for range d.IntN(7) {
		d.meetingFault(c, config.Peers)
	}
	c.run(config.Peers)
	return nil
}

// moment draws a time in the first half of the faults, as a duration since the start.
func (d generator) moment() consensus.Duration { return meetingFaults.Times(d.Float64() / 2) }

func (d generator) meeting(root uint64) (sim.Config, error) {
	c := sim.Config{
		Options: consensus.Options{Recipe: pick(d, meetingRecipes...)}, Seed: root, Clock: d.chance(0.5),
		Silence: failureTimeout, SaveEvery: 2 * consensus.Second, Keep: 30,
	}
	size := 32
	if c.Options.Fragmented() {
		size = 3 * fragmentValues
	}
	c.Params = make([]float32, size)
	transfer := pick(d, 0, 0, 0.5, 3) // seconds that one copy of the model takes
	for i := range 2 + d.IntN(4) {
		name, pace := fmt.Sprint("p", i), meetingStep.Times(pick(d, 1, 1, 1, 1.5, 4))
		p := sim.Peer{
			Name: consensus.Peer(name), Late: true, Params: firstWeights(seed.Stream(root, "weights", name), size),
			Trainer: wells{}, Pace: func() consensus.Duration { return pace },
			Link: sim.Link{Latency: d.duration(time.Millisecond, 50*time.Millisecond).Core()},
		}
		if transfer > 0 {
			p.Link.Rate = 32 * float64(size) / transfer
		}
		c.Peers = append(c.Peers, p)
	}
	var err error
	c.Graph, err = topology.Generate(topology.Spec{Graph: pick(d, "full", "full", "ring"), N: len(c.Peers)})
	return c, err
}

// meetingFault schedules one fault, and its end.
func (d generator) meetingFault(c *meetingChecker, peers []sim.Peer) {
	n, name, begin := c.network, pick(d, peers...).Name, d.moment()
	end := begin + d.duration(time.Second, time.Duration(meetingFaults/2)).Core()
	do := func(at consensus.Duration, action func()) { c.at(at, func() error { action(); return nil }) }
	switch d.IntN(5) {
	case 0, 1:
		stop, rewind, fresh := pick(d, n.Kill, n.Leave, n.Finish), d.IntN(30), d.chance(0.2)
		do(begin, func() { stop(name) })
		c.at(end, func() error {
			n.Rewind(name, rewind)
			return n.Restart(name, fresh)
		})
	case 2:
		do(begin, func() { n.Pause(name) })
		do(end, func() { n.Resume(name) })
	case 3: // the script pauses in one step, and its agent stays up
		do(begin, func() { n.Delay(name, end-begin) })
	case 4:
		for _, p := range slices.DeleteFunc(slices.Clone(peers), func(sim.Peer) bool { return d.chance(0.5) }) {
			do(begin, func() { n.Side(p.Name, 1) })
			do(end, func() { n.Side(p.Name, 0) })
		}
	}
}
