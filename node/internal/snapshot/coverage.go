package snapshot

import "github.com/starling-ml/starling/consensus"

// coverageFile records which samples the model was trained on, with train.share: shards.
const coverageFile = "ledger.json"

// coverage is the progress of all peers through the data, as known to this peer.
type coverage struct {
	V       int             `json:"v"`
	Samples int             `json:"samples"` // in all shards
	Shards  int             `json:"shards"`
	Passes  uint64          `json:"passes"` // completed passes over all samples
	Partly  []shardProgress `json:"partly"` // progress of the current pass
}

// shardProgress is the progress of one shard in the current pass.
type shardProgress struct {
	Shard   int            `json:"shard"`
	Trained int            `json:"trained"` // samples
	Of      int            `json:"of"`
	By      consensus.Peer `json:"by"` // last lease holder
}

// coverageOf summarises a lease table.
func coverageOf(r *consensus.RotaState, shards, samples int) coverage {
	l := coverage{V: 1, Samples: samples, Shards: min(shards, samples), Passes: r.Pass - 1, Partly: []shardProgress{}}
	for _, lease := range r.Leases {
		if lease.Done > 0 {
			size := (lease.Shard+1)*samples/l.Shards - lease.Shard*samples/l.Shards
			l.Partly = append(l.Partly, shardProgress{lease.Shard, lease.Done, size, lease.Holder})
		}
	}
	return l
}
