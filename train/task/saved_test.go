package task_test

import (
	"encoding/json"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/task"
)

// TestASavedModelKnowsWhatItsNumbersMean: the file that it was learned from changes, and is lost.
func TestASavedModelKnowsWhatItsNumbersMean(t *testing.T) {
	t.Parallel()
	path := table(t, houses())
	k, params := trained(t, task.Spec{Dataset: "csv", Path: path, Label: "price", Model: "linear", LR: 0.05}, 2000)
	text, err := json.Marshal(k.Saved())
	if err != nil {
		t.Fatal(err)
	}
	var saved task.Saved
	if err := json.Unmarshal(text, &saved); err != nil {
		t.Fatal(err)
	}

	other := "age,price,size\n" + strings.Repeat("10,5900,100\n20,5800,100\n30,3200,50\n", 10)
	if err := os.WriteFile(path, []byte(other), 0o600); err != nil {
		t.Fatal(err)
	}
	judged, err := task.Load(t.Context(), saved.Of(task.Spec{Dataset: "csv", Path: path}))
	if err != nil {
		t.Fatal(err)
	}
	if score, err := judged.Evaluate(params); err != nil || score.RMSE > 10 {
		t.Errorf("rmse %.4g, %v", score.RMSE, err)
	}

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	asked, err := saved.Predictor()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := asked.Predict(params, [][]float64{{100, 10}})
	if err != nil || math.Abs(answers[0].Value-5900) > 10 {
		t.Errorf("%v, %v: want a price of 5900", answers, err)
	}
}

func TestSavedModelsThatContradictThemselves(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{}`, `{"dataset":"csv","model":"softmax","kind":"classification","label":"y","columns":["x"]}`,
		`{"dataset":"csv","model":"cnn","label":"y","columns":["x"],"scales":{"inputs":[{"mean":0,"deviation":1}]}}`,
		`{"dataset":"csv","model":"linear","label":"y","columns":["x","z"],"scales":{"inputs":[{"mean":0,"deviation":1}]}}`,
		`{"dataset":"csv","model":"softmax","label":"y","columns":["x"],"scales":{"inputs":[{"mean":0,"deviation":1}]}}`,
	} {
		var saved task.Saved
		if err := json.Unmarshal([]byte(text), &saved); err != nil {
			t.Fatal(err)
		}
		if _, err := saved.Predictor(); err == nil {
			t.Errorf("%s: no error", text)
		}
	}
}
