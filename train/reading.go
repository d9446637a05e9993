package train

import (
	"strconv"

	"github.com/starling-ml/starling/internal/seed"
)

// shardReader iterates over the samples in the shards of a Part. It starts again after the last shard.
type shardReader struct {
	part    Part
	samples int     // in all shards
	shard   int     // index in part.Shards of the next shard
	order   []int32 // the shuffled samples of the current shard
	left    []int32 // the unread rest of order
}

// next returns the next sample.
func (r *shardReader) next() int {
	for tries := 0; len(r.left) == 0; tries++ {
		if tries == len(r.part.Shards) { // all samples were skipped: read the shards from their start
			r.part.Skip = nil
		}
		r.open()
	}
	sample := r.left[0]
	r.left = r.left[1:]
	return int(sample)
}

// open shuffles the next shard and makes it the current one.
func (r *shardReader) open() {
	shard := r.part.Shards[r.shard]
	first, end := shard*r.samples/r.part.Of, (shard+1)*r.samples/r.part.Of
	r.order = r.order[:0]
	for sample := first; sample < end; sample++ {
		r.order = append(r.order, int32(sample))
	}
	seed.Stream(r.part.Pass, "shard", strconv.Itoa(shard)).Shuffle(len(r.order), func(i, j int) {
		r.order[i], r.order[j] = r.order[j], r.order[i]
	})
	r.left = r.order
	if r.shard < len(r.part.Skip) {
		r.left = r.left[min(r.part.Skip[r.shard], len(r.left)):]
	}
	r.shard = (r.shard + 1) % len(r.part.Shards)
}
