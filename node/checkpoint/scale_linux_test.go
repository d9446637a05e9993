package checkpoint

import (
	"os"
	"testing"

	"github.com/starling-ml/starling/internal/test/bench"
)

// BenchmarkScale saves and keeps 1,000 checkpoints, which is the most that checkpoint.keep allows, and then puts them
// aside. The ratios are the processor time over that for 125 checkpoints.
func BenchmarkScale(b *testing.B) {
	run := func(count int) (saving, archiving float64) {
		s, err := Open(b.TempDir(), count)
		if err != nil {
			b.Fatal(err)
		}
		defer s.Close()
		began := bench.CPUTime(b, os.Getpid())
		for steps := range uint64(count) {
			if _, err := s.Save(manifest(steps), content(steps)...); err != nil {
				b.Fatal(err)
			}
		}
		saved := bench.CPUTime(b, os.Getpid())
		if _, err := s.PutAside(); err != nil {
			b.Fatal(err)
		}
		return float64(saved - began), float64(bench.CPUTime(b, os.Getpid()) - saved)
	}
	bench.Rounds(b, func() map[string]float64 {
		fewSaves, fewMoves := run(125)
		saves, moves := run(1000)
		return map[string]float64{"ns/op": saves, "x-save": saves / fewSaves, "x-aside": moves / fewMoves}
	})
}
