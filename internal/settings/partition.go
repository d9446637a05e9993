package settings

import (
	"fmt"

	"github.com/starling-ml/starling/train/data"
)

// Partition selects the training samples that a peer gets.
type Partition struct {
	// Partition is the method, which must be the same for all peers: iid (the default), dirichlet (each class is
	// divided in random proportions) or shards (each peer gets a few slices of the samples sorted by class).
	Partition PartitionKind `yaml:"partition,omitempty"`
	// Alpha is the concentration of dirichlet: 0.1 leaves most peers without most classes, and 100 is nearly iid.
	Alpha float64 `yaml:"alpha,omitempty" jsonschema:"minimum=0.001,maximum=1000000"`
	// Pieces is the number of slices per peer, for the method shards. The default is 2.
	Pieces int `yaml:"pieces,omitempty" jsonschema:"minimum=0,maximum=1000"`
	// OnlyClasses lists exclusive classes: all their samples go to the peers that list them.
	OnlyClasses []Word `yaml:"only_classes,omitempty"`
}

// PartitionKind names a partitioning method.
type PartitionKind string

// Choices lists the partitions.
func (PartitionKind) Choices() []string { return data.PartitionKinds() }

// Deal converts p to a data.Partition.
func (p Partition) Deal() data.Partition {
	return data.Partition{
		Kind: string(p.Partition), Alpha: p.Alpha, Pieces: p.Pieces, OnlyClasses: Words(p.OnlyClasses),
	}
}

// Check reports an invalid partition.
func (p Partition) Check(d *Document, path string) { d.Check(path, p.Deal().Validate()) }

// CheckPooled reports a partition that conflicts with train.share, which needs the same data on every peer.
func (t Train) CheckPooled(d *Document, train, path string, p Partition) {
	if t.Share != "" && !p.Deal().Pooled() {
		d.Problem(join(train, "share"), fmt.Sprintf("%s divides data that all peers have, and %s deals them otherwise",
			t.Share, path), "leave out one of the two: partition and only_classes are for data that stay where they are")
	}
}
