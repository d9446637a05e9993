package data

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/internal/seed"
)

// Split is a data set divided into training and held-out samples.
type Split struct{ Train, Test Subset }

// splitSeed fixes the held-out samples of a data set, so that runs with different seeds have comparable scores.
const splitSeed = 1

// holdOut splits a set by a fixed permutation. It holds out the given fraction of the samples, rounded up.
func holdOut(s *Set, fraction float64) (Split, error) {
	train, test, err := holdOutRows(s.Name, s.Len(), fraction)
	if err != nil {
		return Split{}, err
	}
	return Split{Train: Subset{s, train}, Test: Subset{s, test}}, nil
}

func holdOutRows(name string, n int, fraction float64) (train, test []int32, err error) {
	if !(fraction > 0 && fraction < 1) {
		return nil, nil, fmt.Errorf("test fraction %g: must be above 0 and below 1", fraction)
	}
	rows, held := allRows(n), int(math.Ceil(fraction*float64(n)))
	if held == 0 || held == n {
		return nil, nil, fmt.Errorf("data set %s has %d rows: too few to hold out %g of them", name, n, fraction)
	}
	seed.Stream(splitSeed, "split").Shuffle(n, func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	return rows[held:], rows[:held], nil
}
