package fragment

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestAnExpectedPartIsWrittenOnlyWithItsHash(t *testing.T) {
	a, b := pair(t, 200, 1, 1e-3)
	before := slices.Clone(b.x)
	write := protocol.Task{Op: protocol.OpWrite, Expect: &protocol.Expected{Hash: Hash(a.x)}}
	write.Data = a.run(protocol.Task{Op: protocol.OpRead}).Data
	for bit := range 8 * len(write.Data) {
		write.Data[bit/8] ^= 1 << (bit % 8)
		if out := b.run(write); out.Fault == 0 || !sameBits(b.x, before) {
			t.Fatalf("a part in which bit %d is wrong was written", bit)
		}
		write.Data[bit/8] ^= 1 << (bit % 8)
	}
	if out := b.run(write); out.Fault != 0 || !sameBits(b.x, a.x) {
		t.Errorf("the right part has fault %d", out.Fault)
	}
}

func TestAnExpectedPatchChangesNothingUntilItIsComplete(t *testing.T) {
	a, b := pair(t, 1<<14, 0.02, 1e-4)
	for range 2 {
		a.exchange(b, 0.5, 0)
	}
	b.x[0] = 1 // so the first group does not decode
	size, before := NewLayout(len(a.x)).Size, slices.Clone(b.x)
	first := a.rounded().patch(0, nil)
	write := protocol.Task{Op: protocol.OpWrite, Data: first, Compact: true}
	write.Expect = &protocol.Expected{Hash: Hash(a.x[:size])}
	missing := b.run(write).Data
	if missing == nil || !sameBits(b.x, before) {
		t.Fatalf("the first patch lacks %v, and has moved the model by %v", missing, distance(b.x, before))
	}
	write.Data, write.Expect.Patch = a.patch(0, missing), first
	if out := b.run(write); out.Fault != 0 || !sameBits(b.x[:size], a.x[:size]) {
		t.Errorf("the second patch has fault %d", out.Fault)
	}
}

func TestTheGainOfAnAnswerStaysWithinItsRoom(t *testing.T) {
	for room, want := range map[float64]float64{0: 30, 100: 30, 5: 5} {
		fast, slow := pairWithBaseline(t)
		progress := 3 * slow.stores[0].baselines[0].groups[0].scale.step()
		for i := range slow.x {
			slow.x[i] += progress
			fast.x[i] += float32(1+want/10) * progress
		}
		task := moveTask(protocol.OpAnswer, 0, fast.ask(0), 0.5)
		task.Gain = 4
		task.Trained, task.Room = 10, room
		if out := slow.run(task); math.Abs(out.Enlarged-want) > 1e-3 {
			t.Errorf("with room for %v steps, the gain adds %v", room, out.Enlarged)
		}
	}
}
