// Package manifest reads and validates testnet manifests and expands them into plans.
//
// Start reading at [Manifest], the file format, and [Load]. Cases and sweep (sweep.go) yield experiments; tuning
// and seeds yield their trials (experiment.go); each trial resolves to a plan (resolve.go).
package manifest

import (
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
)

// Version is the manifest format version that this program reads.
const Version = 1

// Manifest describes networks to run. See testnet/networks for examples.
type Manifest struct {
	// Version is the manifest format version, 1.
	Version int `yaml:"version" jsonschema:"required"`
	// Name identifies the manifest in folder names and reports.
	Name string `yaml:"name" jsonschema:"required"`
	// Description is free text.
	Description string `yaml:"description,omitempty"`
	// Seed determines every random choice.
	Seed uint64 `yaml:"seed,omitempty"`
	// Runtime is virtual (simulated clock), inproc (libp2p hosts in one process) or process (one process per peer).
	// With a script, the default is process.
	Runtime plan.RuntimeName `yaml:"runtime,omitempty"`
	Peers   Peers            `yaml:"peers"`
	// Topology is the neighbour graph. Its seed defaults to the manifest's.
	Topology settings.Topology `yaml:"topology,omitempty"`
	// Train sets the task and the recipe. A run continues after it meets the target, so that recipes are compared
	// after equal time; the target only defines time_to_target_s.
	Train settings.Train `yaml:"train,omitempty"`
	// Script is a training script that every peer runs in place of a built-in model. Running the manifest executes it.
	Script *Script `yaml:"script,omitempty"`
	// UntilTarget ends each run when it meets its target. Use it when only time_to_target_s matters.
	UntilTarget bool `yaml:"until_target,omitempty"`
	// Schedule lists the faults and other actions to inject.
	Schedule []Perturbation `yaml:"schedule,omitempty"`
	// Cases lists named variants of the network. The whole sweep is run for each.
	Cases []Case `yaml:"cases,omitempty"`
	// Sweep lists values for manifest keys, such as train.recipe. Every combination is run. A value of train.recipe
	// may be a named map of train keys, which defines a variant: {name: quorum-fresh, recipe: quorum, mix: fresh}.
	Sweep map[string][]settings.Tree `yaml:"sweep,omitempty"`
	// Tune searches for the best values of some keys, such as train.lr, separately for each combination.
	Tune *Tune `yaml:"tune,omitempty"`
	// Seeds is the number of runs per combination, with seeds seed, seed + 1, and so on.
	Seeds int `yaml:"seeds,omitempty" jsonschema:"minimum=1,maximum=10000"`
	// Quick is the subset of runs that --quick selects.
	Quick *Quick `yaml:"quick,omitempty"`
	// Expect lists assertions about the results.
	Expect []results.Expectation `yaml:"expect,omitempty"`
	Output Output                `yaml:"output,omitempty"`
	// Redirect replaces paths of input files, also in cases, sweep and tune. The config.yaml of a job's folder uses it
	// to find the files of the original manifest.
	Redirect *[]Redirect `yaml:"redirect,omitempty"`
}

// Peers describes the peers of a network.
type Peers struct {
	// Count is the number of peers.
	Count int `yaml:"count" jsonschema:"required,minimum=1,maximum=100000"`
	// Defaults apply to every peer.
	Defaults Peer `yaml:"defaults,omitempty"`
	// Groups override the defaults for some peers. If a peer is in several groups, later ones take precedence.
	Groups []Group `yaml:"groups,omitempty"`
	// Mixing is the time to mix four estimates, as a percentage of the peer's step time. Virtual runtime only.
	Mixing settings.Percent `yaml:"mixing,omitempty"`
}

// Peer sets a peer's speed, link and data.
type Peer struct {
	Compute settings.Compute   `yaml:"compute,omitempty"`
	Link    settings.Link      `yaml:"link,omitempty"`
	Data    settings.Partition `yaml:"data,omitempty"`
}

// Group overrides the default settings for some peers.
type Group struct {
	// Name identifies the group in selectors and in keys such as peers.groups.NAME.compute.step.
	Name string `yaml:"name" jsonschema:"required"`
	// Select names the members: "3", "4-7", "0, 2", a vertex of the topology file, an earlier group, all, "random: k"
	// or "random: k of 4-7".
	Select Selector `yaml:"select" jsonschema:"required"`
	// Attack makes these peers attack from the start. Attackers are excluded from the model metrics.
	Attack attack.Kind `yaml:"attack,omitempty"`
	Peer   `yaml:",inline"`
}

// Output controls which files are written.
type Output struct {
	// Dir is where each invocation creates its folder, relative to the working directory.
	Dir string `yaml:"dir,omitempty"`
	// Keep says when the folder is kept: all (always), failed (if an expectation failed) or none.
	Keep string `yaml:"keep,omitempty" jsonschema:"enum=all,enum=failed,enum=none"`
	// Events is the detail of the event logs: none (no logs), always (rare events only), window (also a summary each
	// second) or step (every step).
	Events string `yaml:"events,omitempty" jsonschema:"enum=none,enum=always,enum=window,enum=step"`
}

// Default returns a manifest with the default values.
func Default() *Manifest {
	const ms = 1e6
	return &Manifest{
		Seed: 1, Runtime: plan.VirtualTime, Train: settings.DefaultTrain(), Seeds: 1,
		Peers: Peers{Defaults: Peer{
			Compute: settings.Compute{Step: settings.Span{Duration: 40 * ms}},
			Link:    settings.Link{Latency: ms / 2}, // typical of loopback
		}},
		Output: Output{Dir: "runs", Keep: "all", Events: "window"},
	}
}
