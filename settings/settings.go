// Package settings exports the types that agent configurations (package node/config) and testnet manifests (package
// testnet) have in common, so that other modules can load and build both. See docs/LIBRARY.md for examples and
// docs/CONFIGURATION.md for the keys.
package settings

import "github.com/starling-ml/starling/internal/settings"

// Open reads configuration files for Sources.Files. The name "-" is standard input.
func Open(names ...string) ([]File, error) { return settings.Open(names...) }

// Inputs and results of loading.
type (
	Sources  = settings.Sources  // the layers to load: Files, Environ, Set and Overrides
	File     = settings.File     // the Name and Text of a YAML file
	Override = settings.Override // one value from a flag or a sweep
	Tree     = settings.Tree     // an undecoded YAML value
	Document = settings.Document // the warnings and the origin of each value
	Value    = settings.Value    // one effective setting
	Problem  = settings.Problem  // one error or warning, with its position
	Problems = settings.Problems // the error of a failed load
)

// Scalar values.
type (
	Duration = settings.Duration // converts from time.Duration
	Span     = settings.Span     // a Duration, or a Factor of another duration
	Bytes    = settings.Bytes    // a size in bytes
	Rate     = settings.Rate     // bytes per second
	Factor   = settings.Factor   // a multiplier, written as 10x
	Percent  = settings.Percent  // a fraction: 0.1 is written as 10%
	Path     = settings.Path     // a file or directory
	Word     = settings.Word     // a name that may look like a number
)

// Enumerations.
type (
	Choices       = settings.Choices       // lists the valid values of an enumeration
	Recipe        = settings.Recipe        // train.recipe
	Dataset       = settings.Dataset       // train.task.dataset
	CodecKind     = settings.CodecKind     // train.codec.kind
	GraphKind     = settings.GraphKind     // topology.graph
	Law           = settings.Law           // compute.law
	PartitionKind = settings.PartitionKind // the method of a Partition
)

// Sections.
type (
	Topology  = settings.Topology  // topology
	Train     = settings.Train     // train
	Task      = settings.Task      // train.task
	Wait      = settings.Wait      // train.wait
	Pulse     = settings.Pulse     // train.pulse
	Gap       = settings.Gap       // train.gap
	Outer     = settings.Outer     // train.outer
	Codec     = settings.Codec     // train.codec
	Shards    = settings.Shards    // train.shards
	Schedule  = settings.Schedule  // train.schedule
	Stop      = settings.Stop      // train.stop
	Target    = settings.Target    // train.stop.target
	Compute   = settings.Compute   // the duration of a peer's steps
	Link      = settings.Link      // a peer's network connection
	Partition = settings.Partition // a peer's part of the data
)
