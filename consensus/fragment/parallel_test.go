package fragment

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/cores"
	"github.com/starling-ml/starling/internal/test/bench"
)

// splitInto is a Store.Split with a fixed number of goroutines.
func splitInto(parts int) func(int, func(lo, hi int)) {
	return func(n int, run func(lo, hi int)) {
		var all sync.WaitGroup
		for i := range parts {
			all.Go(func() { run(i*n/parts, (i+1)*n/parts) })
		}
		all.Wait()
	}
}

// partlyResident copies every fourth fragment.
type partlyResident struct{ Vector }

func (p partlyResident) Resident(lo, _ int) bool { return lo/NewLayout(len(p.Vector)).Size%4 != 1 }

func (p partlyResident) Open(lo, hi int) ([]float32, error) {
	if p.Resident(lo, hi) {
		return p.Vector[lo:hi], nil
	}
	return slices.Clone(p.Vector[lo:hi]), nil
}

func (p partlyResident) Commit(lo int, x []float32) error {
	copy(p.Vector[lo:], x)
	return nil
}

// turns lets two stores exchange random fragments while their values drift, and returns all outcomes and values.
func turns(t *testing.T, seed uint64, split func(int, func(lo, hi int))) (all []any) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	p, q := pair(t, 9000, 1, 0.01)
	run := func(at *peer, tasks []protocol.Task) []protocol.Outcome {
		at.stores[0].Split = split
		done, err := at.stores[0].Run(partlyResident{at.x}, protocol.Access{Tasks: tasks})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, done.Outcomes, slices.Clone(at.x))
		return done.Outcomes
	}
	for range 12 {
		var asks, answers, applies []protocol.Task
		for range 1 + r.IntN(16) { // some fragments occur twice
			index, class := r.IntN(NewLayout(len(p.x)).Count), r.IntN(protocol.ScaleClasses)
			asks = append(asks, protocol.Task{Op: protocol.OpEncode, Index: index, Class: class})
		}
		for i, out := range run(p, asks) {
			answers = append(answers, moveTask(protocol.OpAnswer, asks[i].Index, out.Data, 0.5))
			answers[i].Gain = float32(r.IntN(3))
		}
		for i, out := range run(q, answers) {
			applies = append(applies, moveTask(protocol.OpApply, asks[i].Index, out.Data, out.Rest))
		}
		run(p, applies)
		for i := range q.x {
			q.x[i] += float32(r.NormFloat64()) / 100
		}
	}
	return all
}

func TestResultsDoNotDependOnTheCores(t *testing.T) {
	for seed := range uint64(5) {
		want := turns(t, seed, nil)
		for _, parts := range []int{1, 2, 3, 20} {
			if !reflect.DeepEqual(turns(t, seed, splitInto(parts)), want) {
				t.Errorf("seed %d: %d cores give another result", seed, parts)
			}
		}
	}
}

// A fragment that is read for the first time must not excuse another in the same turn, which may run before it.
func TestGrowthIsRelativeToEarlierTurns(t *testing.T) {
	x := slices.Repeat([]float32{1}, 512)
	store := NewStore(len(x))
	check := func(indices ...int) (faults []protocol.Fault) {
		var access protocol.Access
		for _, i := range indices {
			access.Tasks = append(access.Tasks, protocol.Task{Op: protocol.OpCheck, Index: i})
		}
		done, _ := store.Run(Vector(x), access)
		for _, out := range done.Outcomes {
			faults = append(faults, out.Fault)
		}
		return faults
	}
	check(1)
	x[0], x[256] = 1e6, 1e4
	if got := check(0, 0, 1); !slices.Equal(got, []protocol.Fault{0, 0, protocol.FaultDiverged}) {
		t.Errorf("faults %v", got)
	}
}

// BenchmarkTasks reports the time of each operation on all fragments of a model, in copies of that model on one core.
func BenchmarkTasks(b *testing.B) {
	for name, split := range map[string]func(int, func(lo, hi int)){"one-core": nil, "all-cores": cores.Split} {
		b.Run(name, func(b *testing.B) {
			p, q := pair(b, 10_000_000, 0.02, 1e-4)
			p.stores[0].Split, q.stores[0].Split = split, split
			x, y := slices.Clone(p.x), slices.Clone(q.x)
			last := make([]protocol.Outcome, NewLayout(len(x)).Count)
			pass := func(at *peer, op protocol.Op) float64 {
				var access protocol.Access
				for i, out := range last {
					access.Tasks = append(access.Tasks, moveTask(op, i, out.Data, 0.5))
				}
				return float64(bench.Time(func() {
					done, err := at.stores[0].Run(Vector(at.x), access)
					if last = done.Outcomes; err != nil || last[0].Fault != 0 {
						b.Fatal(op, err, last[0].Fault)
					}
				}))
			}
			bench.Rounds(b, func() map[string]float64 {
				copied := float64(bench.Time(func() { copy(p.x, x); copy(q.x, y) })) / 2
				encode, answer, apply := pass(p, protocol.OpEncode), pass(q, protocol.OpAnswer), pass(p, protocol.OpApply)
				return map[string]float64{
					"encode/copy": encode / copied, "answer/copy": answer / copied, "apply/copy": apply / copied,
				}
			})
		})
	}
}
