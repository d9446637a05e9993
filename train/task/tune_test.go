//go:build !race

package task_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/task"
)

// Sixty nearly equal columns and a few extreme rows make the default learning rate diverge.
func TestTuningFitsCorrelatedColumnsWithOutliers(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	for k := range 60 {
		fmt.Fprintf(&text, "x%d,", k)
	}
	text.WriteString("y\n")
	random := rand.New(rand.NewPCG(1, 0))
	for i := range 2000 {
		x := random.NormFloat64()
		if i%500 == 0 {
			x *= 100
		}
		for range 60 {
			fmt.Fprintf(&text, "%.2f,", x+0.1*random.NormFloat64())
		}
		fmt.Fprintf(&text, "%.2f\n", 3*x+random.NormFloat64())
	}
	path := filepath.Join(t.TempDir(), "t.csv")
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	const steps = 4000
	rmse := func(tune bool, total int) float64 {
		spec := task.Spec{Dataset: "csv", Path: path, Label: "y", Model: "linear", Tune: tune, TuneSteps: total}
		loaded, err := task.Load(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		trainer, err := loaded.Trainer(loaded.Train(), 1, "a")
		params := loaded.Initial(1)
		for i := 0; i < steps && err == nil; i++ {
			_, err = trainer.Step(params)
		}
		score, scoreErr := loaded.Evaluate(params)
		if err != nil || scoreErr != nil {
			t.Fatal(err, scoreErr)
		}
		return score.RMSE
	}
	plain, limited, open := rmse(false, 0), rmse(true, steps), rmse(true, 0)
	if plain < 10 || !(max(limited, open) < 1.1) {
		t.Errorf("the noise is 1, and the error %v untuned, %v with a step limit and %v without", plain, limited, open)
	}
}
