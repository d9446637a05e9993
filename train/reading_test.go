package train_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/train"
)

// read returns the samples of some steps on shards.
func read(t *testing.T, p train.Part, count int) []int {
	t.Helper()
	model := &spy{Model: train.NewLinear(1)}
	s, err := train.NewSGD(model, marked(103), train.SGDConfig{Batch: 5, Rate: 1e-9}, rand.NewPCG(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	p.Batch = 1
	s.Share(p)
	steps(t, s, make([]float32, 2), count)
	var all []int
	for _, x := range model.inputs {
		all = append(all, int(x))
	}
	return all
}

// Shards are read to their ends, each sample once, and another peer can go on where the first one stopped.
func TestShardsAreReadInOrder(t *testing.T) {
	t.Parallel()
	all := read(t, train.Part{Shards: []int{3, 0, 2, 1}, Skip: []int{0, 0, 0, 0}, Of: 4, Pass: 7}, 20) // 100 of 103
	for i, sample := range all {
		if slices.Contains(all[:i], sample) {
			t.Errorf("sample %d comes twice", sample)
		}
		if i < 26 && sample < 77 || i >= 26 && i < 51 && sample >= 25 {
			t.Errorf("sample %d comes %dth, and is not of that shard", sample, i)
		}
	}
	rest := read(t, train.Part{Shards: []int{3, 0}, Skip: []int{11, 0}, Of: 4, Pass: 7}, 8)
	if !slices.Equal(rest, all[11:51]) {
		t.Errorf("after 11 samples come %v, want %v", rest, all[11:51])
	}
	if slices.Equal(rest, read(t, train.Part{Shards: []int{3, 0}, Skip: []int{11, 0}, Of: 4, Pass: 8}, 8)) {
		t.Error("every pass has the same order")
	}
	again := read(t, train.Part{Shards: []int{1}, Skip: []int{26}, Of: 4, Pass: 7}, 6)
	if slices.Min(again) < 25 || slices.Max(again) > 50 {
		t.Errorf("of a shard that is through come %v", again)
	}
}
