package virtual

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTheResultScoresTheFinalModels(t *testing.T) {
	t.Parallel()
	r, err := Virtual{}.Run(t.Context(), smallPlan(t, "train.stop.steps=30", "topology={graph: full}"))
	if err != nil || r.Final == nil {
		t.Fatalf("%v, with the final metrics %v", err, r.Final)
	}
	f := r.Final
	if f.Distance != 0 || f.Accuracy-f.AccuracyMin > 1e-9 || r.Distance == 0 || f.ModelHash == r.ModelHash {
		t.Errorf("the distance is %v when training stops, and then %+v; want one final model", r.Distance, f)
	}
	if f.Accuracy < r.Accuracy-0.05 || f.Accuracy < 0.5 || f.Loss <= 0 {
		t.Errorf("the accuracy is %v when training stops, and then %+v", r.Accuracy, f)
	}
	if text, err := json.Marshal(r); err != nil || !strings.Contains(string(text), `"final":{"accuracy":`) {
		t.Errorf("%v: %s", err, text)
	}
}
