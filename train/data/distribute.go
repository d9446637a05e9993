package data

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/train/draw"
)

// minPartition is the smallest number of samples that a peer gets from a Dirichlet partition.
const minPartition = 16

// Distribute partitions the samples among peers, and returns one subset for each element of parts. The subsets cover
// all samples, and are disjoint unless the kind is all. The result is the same on every machine.
func Distribute(all Subset, parts []Partition, root uint64) ([]Subset, error) {
	subsets, err := distribute(all, parts, root)
	return subsets, Unusable(err)
}

func distribute(all Subset, parts []Partition, root uint64) ([]Subset, error) {
	if len(parts) == 0 {
		return nil, fmt.Errorf("no peers among which to partition %d samples", all.Len())
	}
	first := parts[0]
	for i, part := range parts {
		if err := part.Validate(); err != nil {
			return nil, fmt.Errorf("peer %d: %w", i, err)
		}
		if part.kind() != first.kind() || part.Alpha != first.Alpha || part.pieces() != first.pieces() {
			return nil, fmt.Errorf("peer %d has another partition, alpha or pieces than peer 0: "+
				"they must be equal for all peers", i)
		}
	}
	if first.kind() == "all" {
		return slices.Repeat([]Subset{all}, len(parts)), nil
	}
	p := partitioner{all: all, assigned: make([][]int32, len(parts)), order: seed.Stream(root, "deal")}
	if err := p.assign(first); err != nil {
		return nil, err
	}
	if err := p.assignOwned(parts); err != nil {
		return nil, err
	}
	subsets := make([]Subset, len(parts))
	for i, rows := range p.assigned {
		if len(rows) == 0 {
			return nil, fmt.Errorf("peer %d gets none of %d samples: use fewer peers, or own fewer classes",
				i, all.Len())
		}
		subsets[i] = Subset{all.Set, rows}
	}
	return subsets, nil
}

// partitioner assigns the rows of a set to peers.
type partitioner struct {
	all      Subset
	assigned [][]int32 // the rows of each peer
	order    *rand.Rand
}

func (p *partitioner) assign(part Partition) error {
	rows := slices.Clone(p.all.rows)
	p.order.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	switch part.kind() {
	case "dirichlet":
		return p.assignDirichlet(rows, part.Alpha)
	case "shards":
		return p.assignPieces(rows, part.pieces())
	}
	p.assignRoundRobin(rows)
	return nil
}

func (p *partitioner) assignRoundRobin(rows []int32) {
	for i, row := range rows {
		to := i % len(p.assigned)
		p.assigned[to] = append(p.assigned[to], row)
	}
}

// assignDirichlet divides each class among the peers in random proportions.
func (p *partitioner) assignDirichlet(rows []int32, alpha float64) error {
	classes := len(p.all.Classes)
	if classes == 0 {
		return fmt.Errorf("partition dirichlet needs classes, and %s is a regression: use iid or shards", p.all.Name)
	}
	byClass := make([][]int32, classes)
	for _, row := range rows {
		class := int(p.all.y[row])
		byClass[class] = append(byClass[class], row)
	}
	for _, rows := range byClass {
		from, sum := 0, 0.0
		for peer, share := range draw.Dirichlet(p.order, len(p.assigned), alpha) {
			sum += share
			to := int(math.Round(float64(sum * float64(len(rows)))))
			if peer == len(p.assigned)-1 {
				to = len(rows)
			}
			p.assigned[peer] = append(p.assigned[peer], rows[from:to]...)
			from = to
		}
	}
	return p.ensureMinimum()
}

// ensureMinimum moves random samples from the peer with the most to peers below the minimum.
func (p *partitioner) ensureMinimum() error {
	if len(p.assigned)*minPartition > p.all.Len() {
		return fmt.Errorf("partition dirichlet leaves each peer %d samples or more: %d are too few for %d peers",
			minPartition, p.all.Len(), len(p.assigned))
	}
	for peer := range p.assigned {
		for len(p.assigned[peer]) < minPartition {
			largest := 0
			for i, rows := range p.assigned {
				if len(rows) > len(p.assigned[largest]) {
					largest = i
				}
			}
			at := p.order.IntN(len(p.assigned[largest]))
			p.assigned[peer] = append(p.assigned[peer], p.assigned[largest][at])
			p.assigned[largest] = slices.Delete(p.assigned[largest], at, at+1)
		}
	}
	return nil
}

// assignPieces sorts the samples by class or target, and gives each peer some contiguous pieces.
func (p *partitioner) assignPieces(rows []int32, each int) error {
	pieces := each * len(p.assigned)
	if pieces > len(rows) {
		return fmt.Errorf("partition shards makes %d pieces of %d samples: use fewer pieces or peers",
			pieces, len(rows))
	}
	slices.SortStableFunc(rows, func(a, b int32) int {
		return cmp.Compare(p.all.y[a], p.all.y[b])
	})
	for i, piece := range p.order.Perm(pieces) {
		peer := i % len(p.assigned)
		from, to := piece*len(rows)/pieces, (piece+1)*len(rows)/pieces
		p.assigned[peer] = append(p.assigned[peer], rows[from:to]...)
	}
	return nil
}

// assignOwned moves the samples of owned classes to their owners, in turn if a class has several.
func (p *partitioner) assignOwned(parts []Partition) error {
	owners := make([][]int, len(p.all.Classes))
	for peer, part := range parts {
		for _, name := range part.OnlyClasses {
			class, err := p.all.Class(name)
			if err != nil {
				return fmt.Errorf("peer %d, only_classes: %w", peer, err)
			}
			owners[class] = append(owners[class], peer)
		}
	}
	if len(owners) == 0 {
		return nil
	}
	var moved []int32
	for peer, rows := range p.assigned {
		p.assigned[peer] = slices.DeleteFunc(rows, func(row int32) bool {
			owned := len(owners[int(p.all.y[row])]) > 0
			if owned {
				moved = append(moved, row)
			}
			return owned
		})
	}
	for i, row := range moved {
		to := owners[int(p.all.y[row])]
		peer := to[i%len(to)]
		p.assigned[peer] = append(p.assigned[peer], row)
	}
	return nil
}
