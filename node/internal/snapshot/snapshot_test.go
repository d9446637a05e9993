package snapshot

import (
	"io"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/train/tensor"
)

// The estimate survives exactly even if the model file holds an average, in a lower precision.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	format := Format{Model: &model.Model{Layout: tensor.NewLayout([]tensor.Spec{
		{Name: "w", Shape: []int{1}, Type: tensor.BF16},
		{Name: "b", Shape: []int{1}, Type: tensor.F32}, // the file has it before w
		{Name: "local", Shape: []int{2}, Type: tensor.F16, Policy: tensor.Keep},
	})}}
	local := checkpoint.Tensor{Name: "local", Shape: []int{2}, Type: tensor.F16, Raw: []byte{1, 2, 3, 4}}
	kept, err := checkpoint.Spool{}.Write(func(w io.Writer) error {
		return checkpoint.WriteTensors(w, []checkpoint.Tensor{local}, nil)
	})
	if err != nil {
		t.Fatal(err)
	}
	want := Snapshot{
		Machine: consensus.State{Steps: 7, Vectors: map[string][]float32{EstimateVector: {1.001, 2}, "other": {3, 4}}},
		Model:   []float32{0.5, 2},
		Trainer: worker.State{Step: 7, Data: checkpoint.InMemory([]byte("adam")), Tensors: kept},
	}
	store, err := checkpoint.Open(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := format.Save(store, checkpoint.Manifest{Steps: 7}, want); err != nil {
		t.Fatal(err)
	}
	loaded, _, err := store.Latest(checkpoint.Wanted{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := format.Decode(loaded, store.Spool())
	// The optimizer state has four bytes, and the kept tensor is the last four of its file.
	tail := cmp.Transformer("tail", func(f *checkpoint.Staged) string {
		content, _ := f.Bytes()
		return string(content[max(0, len(content)-4):])
	})
	if diff := cmp.Diff(want, got, tail); err != nil || diff != "" {
		t.Error(err, diff)
	}
	loaded.Manifest.Steps++
	if _, err := format.Decode(loaded, store.Spool()); err == nil {
		t.Error("decoded a machine whose step differs from the manifest's")
	}
}

func TestCoverageOf(t *testing.T) {
	t.Parallel()
	leases := &consensus.RotaState{Pass: 3, Leases: []consensus.LeaseState{
		{Lease: consensus.Lease{Shard: 0, Issued: 1, Holder: "a", Done: 3}},
		{Lease: consensus.Lease{Shard: 1, Issued: 2, Holder: "b", Done: 1}},
		{Lease: consensus.Lease{Shard: 2, Issued: 1, Holder: "a"}}, // taken, nothing trained yet
	}}
	want := coverage{
		V: 1, Samples: 10, Shards: 3, Passes: 2,
		Partly: []shardProgress{{Shard: 0, Trained: 3, Of: 3, By: "a"}, {Shard: 1, Trained: 1, Of: 3, By: "b"}},
	}
	if diff := cmp.Diff(want, coverageOf(leases, 3, 10)); diff != "" {
		t.Error(diff)
	}
	if got := coverageOf(&consensus.RotaState{Pass: 1}, 64, 10); got.Shards != 10 || got.Passes != 0 || got.Partly == nil {
		t.Errorf("fewer samples than shards: %+v", got)
	}
}
