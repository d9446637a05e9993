// Package demo compares recipes on a network in which one slow peer has all images of one digit. It runs the network
// once for each recipe, with the same seed, data and step times.
package demo

import (
	_ "embed" // the network
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

//go:embed demo.yaml
var manifest []byte

// Class is the digit whose images only the slow peer has.
const Class = "7"

// Target is the accuracy that the average model should reach.
const Target = 0.95

// Config configures the demo.
type Config struct {
	Lanes   []Lane
	Peers   int           // at least 2
	Slow    float64       // how many times slower the slow peer is
	Length  time.Duration // of each run
	Pace    time.Duration // of a step of the other peers
	Seed    uint64
	Kills   []Kill
	Runtime testnet.RuntimeName
	Dir     string // folder for the files of the runs; empty for none
}

// Kill ends a peer while it trains.
type Kill struct {
	Peer int
	At   time.Duration
}

// Default returns the configuration of `starling demo`.
func Default() Config {
	return Config{
		Lanes: []Lane{{Recipe: "dpsgd"}, {Recipe: "quorum", Mix: "fresh"}, {Recipe: "auto"}},
		Peers: 8, Slow: 10, Length: 12 * time.Second, Pace: 20 * time.Millisecond, Seed: 42,
		Runtime: testnet.InProcess,
	}
}

// SlowPeer returns the index of the slow peer.
func (c Config) SlowPeer() int { return min(3, c.Peers-1) }

// Validate requires at least two peers, one recipe and one second per run, and that the killed peers exist.
func (c Config) Validate() error {
	var errs []error
	if c.Peers < 2 {
		errs = append(errs, fmt.Errorf("%d peers: use 2 or more", c.Peers))
	}
	if len(c.Lanes) == 0 {
		errs = append(errs, errors.New("no recipe: name one or more, as in dpsgd,auto"))
	}
	if c.Length < time.Second {
		errs = append(errs, fmt.Errorf("%s per recipe: use 1 s or more", c.Length))
	}
	if !(c.Slow >= 1 && c.Slow <= 1000) {
		errs = append(errs, fmt.Errorf("%gx slower: use 1x to 1000x", c.Slow))
	}
	for _, k := range c.Kills {
		if k.Peer < 0 || k.Peer >= c.Peers {
			errs = append(errs, fmt.Errorf("kill %d: peers are 0 to %d", k.Peer, c.Peers-1))
		}
		if k.At < 0 || k.At > c.Length {
			errs = append(errs, fmt.Errorf("kill at %s: each run ends at %s", k.At, c.Length))
		}
	}
	return errors.Join(errs...)
}

// Plans returns one plan for each lane.
func (c Config) Plans() ([]*testnet.Plan, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	var plans []*testnet.Plan
	for _, lane := range c.Lanes {
		loaded, err := testnet.Load(settings.Sources{
			Files: []settings.File{{Name: "demo.yaml", Text: manifest}}, Set: append(c.set(), lane.set()...),
		})
		if err != nil {
			return nil, fmt.Errorf("recipe %s: %w", lane, err)
		}
		all, err := loaded.Plans()
		if err != nil {
			return nil, fmt.Errorf("recipe %s: %w", lane, err)
		}
		all[0].Label = lane.Title()
		if c.Dir != "" {
			all[0].Dir = filepath.Join(c.Dir, lane.folder())
		}
		plans = append(plans, all[0])
	}
	return plans, nil
}

// set returns the settings that override the embedded manifest.
func (c Config) set() []string {
	pairs := []string{
		"runtime=" + string(c.Runtime), "seed=" + strconv.FormatUint(c.Seed, 10),
		"peers.count=" + strconv.Itoa(c.Peers), "peers.groups.slow.select=" + strconv.Itoa(c.SlowPeer()),
		"peers.groups.slow.compute.step=" + settings.Factor(c.Slow).String(),
		"peers.defaults.compute.step=" + c.Pace.String(), "train.stop.time=" + c.Length.String(),
	}
	if c.Peers <= 5 { // too few for another graph
		pairs = append(pairs, "topology={graph: full, degree: 0}")
	}
	var kills []string
	for _, k := range c.Kills {
		kills = append(kills, fmt.Sprintf("{at: %s, do: kill, peers: %d}", k.At, k.Peer))
	}
	if kills != nil {
		pairs = append(pairs, "schedule=["+strings.Join(kills, ", ")+"]")
	}
	return pairs
}
