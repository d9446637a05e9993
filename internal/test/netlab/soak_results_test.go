//go:build linux && netns

package netlab

import (
	encoding "encoding/binary"
	"encoding/json"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// tallyTolerance allows for peers that round a gradient to 8 bits, and its sum again, with an error of 3 % each time.
const tallyTolerance = 0.1

// A rounding is the narrowest code that a soak allows, with the distance from the lone script's weights and losses that
// it accepts. Rounding errors add up like a random walk. In the Trainer's 2,880 steps, 8 bits in half of them would
// alone move the weights by 5 %, and so hide any fault.
type rounding struct {
	flags     []string // of starling run
	tolerance float64
}

var (
	defaultRounding = rounding{tolerance: 0.03}
	fineRounding    = rounding{flags: []string{"--set", "train.min_bits=16"}, tolerance: 0.01}
)

// checkResults compares the output folder of a script with that of the same script alone.
func checkResults(t testing.TB, dir, alone string, tolerance float64) {
	t.Helper()
	if got, want := listFiles(t, dir), listFiles(t, alone); !slices.Equal(got, want) {
		t.Errorf("the run has delivered %q, want %q", got, want)
	}
	const tally = "base_model.model.tally.weight"
	got, want := readTensors(t, dir), readTensors(t, alone)
	checkTally(t, got[tally], len(want[tally]))
	delete(want, tally)
	var distance, length float64
	for name, values := range want {
		if len(got[name]) != len(values) {
			t.Fatalf("the tensor %s has %d values, want %d", name, len(got[name]), len(values))
		}
		for i, v := range values {
			distance, length = math.Hypot(distance, float64(got[name][i]-v)), math.Hypot(length, float64(v))
		}
	}
	t.Logf("the network differs from the lone script's by %.2g of its length", distance/length)
	if !(distance/length <= tolerance) {
		t.Errorf("want a difference of at most %v", tolerance)
	}
	checkHistory(t, readHistory(t, dir), readHistory(t, alone), tolerance)
}

func checkTally(t testing.TB, tally []float32, samples int) {
	t.Helper()
	var wrong []float32
	for _, times := range tally {
		if !(math.Abs(float64(times)-1) <= tallyTolerance) {
			wrong = append(wrong, times)
		}
	}
	if samples == 0 || len(tally) != samples || len(wrong) > 0 {
		t.Errorf("%d of %d samples were not trained once, but for example %v times; want %d samples",
			len(wrong), len(tally), wrong[:min(len(wrong), 32)], samples)
		return
	}
	t.Logf("the tallies of all %d samples are between %v and %v", samples, slices.Min(tally), slices.Max(tally))
}

// An entry is a line of the Trainer's log.
type entry struct {
	Step     int
	Loss     float64
	EvalLoss float64 `json:"eval_loss"`
	Ahead    bool    // a plain loop has fallen behind, and has passed this step with the later model of another peer
}

func checkHistory(t testing.TB, got, want []entry, tolerance float64) {
	t.Helper()
	worst, ahead := 0.0, 0
	for i, w := range want {
		if i >= len(got) || got[i].Step != w.Step {
			t.Errorf("the log has %d entries, want %d; it differs from entry %d on: %+v", len(got), len(want), i, w)
			return
		}
		if got[i].Ahead {
			ahead++
			continue
		}
		worst = max(worst, math.Abs(got[i].Loss-w.Loss), math.Abs(got[i].EvalLoss-w.EvalLoss))
	}
	t.Logf("%d of the log's %d entries are from a later model; the others differ from the lone script's by at most %.2g",
		ahead, len(want), worst)
	if ahead > len(want)/2 {
		t.Error("want at least half of the entries from the model of their step")
	}
	if len(got) != len(want) || !(worst <= tolerance) {
		t.Errorf("the log has %d entries; want %d that differ by at most %v", len(got), len(want), tolerance)
	}
}

func readHistory(t testing.TB, dir string) []entry {
	t.Helper()
	var state struct {
		History []entry `json:"log_history"`
	}
	text, err := os.ReadFile(filepath.Join(dir, "trainer_state.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &state); err != nil {
		t.Fatal(err)
	}
	return state.History
}

func listFiles(t testing.TB, dir string) (names []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// readTensors reads a folder's adapter, whose tensors are float32.
func readTensors(t testing.TB, dir string) map[string][]float32 {
	t.Helper()
	file, err := os.ReadFile(filepath.Join(dir, "adapter_model.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	end := 8 + encoding.LittleEndian.Uint64(file)
	var header map[string]struct {
		Offsets [2]uint64 `json:"data_offsets"`
	}
	if err := json.Unmarshal(file[8:end], &header); err != nil {
		t.Fatal(err)
	}
	tensors := map[string][]float32{}
	for name, tensor := range header {
		tensors[name] = make([]float32, (tensor.Offsets[1]-tensor.Offsets[0])/4)
		if _, err := encoding.Decode(file[end+tensor.Offsets[0]:], encoding.LittleEndian, tensors[name]); err != nil {
			t.Fatal(err)
		}
	}
	return tensors
}
