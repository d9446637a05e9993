package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Partition selects the training samples of one peer.
type Partition struct {
	// Kind is the same for all peers of a run: iid (also "") divides shuffled samples evenly; dirichlet divides each
	// class in random proportions; shards sorts the samples by class and gives each peer a few contiguous pieces;
	// all gives every peer all samples.
	Kind string `json:"partition,omitempty" yaml:"partition,omitempty"`
	// Alpha is the evenness of dirichlet: 0.1 leaves most peers without most classes, 100 is nearly iid.
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha,omitempty"`
	// Pieces is the number of pieces a peer gets with shards; 0: 2.
	Pieces int `json:"pieces,omitempty" yaml:"pieces,omitempty"`
	// OnlyClasses names classes that this peer owns: whatever the Kind, all their samples move to the peers that list
	// them. The peer keeps its samples of other classes.
	OnlyClasses []string `json:"only_classes,omitempty" yaml:"only_classes,omitempty"`
}

// PartitionKinds lists the values of Partition.Kind.
func PartitionKinds() []string { return []string{"iid", "dirichlet", "shards", "all"} }

// Validate checks the kind, 0.001 <= Alpha <= 1e6 for dirichlet and 0 <= Pieces <= 1000.
func (p Partition) Validate() error {
	if p.kind() == "dirichlet" && !(p.Alpha >= 0.001 && p.Alpha <= 1e6) {
		return fmt.Errorf("alpha %g of partition dirichlet: must be in 0.001 to 1e6, for example 0.5", p.Alpha)
	}
	if p.Pieces < 0 || p.Pieces > 1000 {
		return fmt.Errorf("pieces %d of a partition: must be in 0 to 1000", p.Pieces)
	}
	if p.kind() == "all" && len(p.OnlyClasses) > 0 {
		return errors.New("partition all gives every peer every class: remove only_classes, or use partition iid")
	}
	if !slices.Contains(PartitionKinds(), p.kind()) {
		return fmt.Errorf("unknown partition %q: use one of %s", p.Kind, strings.Join(PartitionKinds(), ", "))
	}
	return nil
}

// Pooled reports whether the partition is a uniform sample of the data, so that peers could pool all samples instead.
func (p Partition) Pooled() bool {
	return (p.kind() == "iid" || p.kind() == "all") && len(p.OnlyClasses) == 0
}

func (p Partition) kind() string {
	if p.Kind == "" {
		return "iid"
	}
	return p.Kind
}

func (p Partition) pieces() int {
	if p.Pieces == 0 {
		return 2
	}
	return p.Pieces
}
