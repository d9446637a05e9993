package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/internal/test/bench"
)

const firstRelease = "cc5144126e91"

// BenchmarkSpeedup reports how many times faster than the first release this program runs that release's manifests,
// in wall time and in CPU time. It needs a clone with the history.
func BenchmarkSpeedup(b *testing.B) {
	source, programs := b.TempDir(), b.TempDir()
	released, current := filepath.Join(programs, "released"), filepath.Join(programs, "current")
	command := func(dir string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(b.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %v\n%s", args, err, out)
		}
		return cmd
	}
	command("../../..", "git", "archive", "--output", filepath.Join(source, "source.tar"), firstRelease)
	command(source, "tar", "xf", "source.tar")
	command(source, "go", "build", "-o", released, "./cmd/starling")
	command("../../..", "go", "build", "-o", current, "./cmd/starling")
	for name, args := range map[string][]string{
		"digits": {"testnet", "run", "testnet/networks/stragglers.yaml"},
		"mnist":  {"testnet", "run", "testnet/networks/grid-mnist.yaml", "--quick"},
	} {
		b.Run(name, func(b *testing.B) {
			seconds := func(program string) (wall, cpu float64) {
				var cmd *exec.Cmd
				took := bench.Time(func() { cmd = command(source, append([]string{program}, args...)...) })
				return took.Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
			}
			bench.Rounds(b, func() map[string]float64 {
				oldWall, oldCPU := seconds(released)
				wall, cpu := seconds(current)
				return map[string]float64{"ns/op": wall * 1e9, "speedup": oldWall / wall, "cpu-speedup": oldCPU / cpu}
			})
		})
	}
}
