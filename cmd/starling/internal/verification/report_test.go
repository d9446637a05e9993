package verification

import (
	"fmt"
	"strings"
	"testing"
)

// withGradients returns a record whose first step has running statistics, and whose second has those of its rows.
func withGradients(frozen, live []float32) Record {
	return Record{Gradients: []Gradient{{Step: 0, Sketch: frozen}, {Step: 1, Sketch: live, BatchNorm: true}}}
}

func TestADifferenceOfTheGradientsIsExplained(t *testing.T) {
	unit := []float32{1, 0}
	for name, c := range map[string]struct {
		frozen, live     []float32
		loss             string
		batchNorm, noise bool
		line, failure    string
	}{
		"equal":          {frozen: unit, live: []float32{1, 1e-6}, line: "0.0001 %, which is rounding"},
		"sum as mean":    {frozen: []float32{0.5, 0}, live: []float32{0.5, 0}, loss: "mean", failure: "use --loss sum"},
		"mean as sum":    {frozen: []float32{2, 0}, live: []float32{2, 0}, loss: "sum", failure: "use --loss mean"},
		"neither":        {frozen: []float32{2, 0}, live: []float32{2, 0}, loss: "mean", failure: "neither a mean nor"},
		"only BatchNorm": {frozen: unit, live: []float32{3, 0}, batchNorm: true, line: "they differ by up to 200 %"},
		"wrong despite BatchNorm": {
			frozen: []float32{2, 0}, live: unit, loss: "sum", batchNorm: true, failure: "use --loss mean",
		},
		"noise":               {frozen: []float32{0, 1}, live: unit, noise: true, line: "draws noise"},
		"wrong despite noise": {frozen: []float32{0, 2}, live: []float32{2, 0}, loss: "sum", noise: true, failure: "mean"},
		"tokens":              {frozen: []float32{1, 0.1}, live: unit, line: "only about a mean"},
		"nothing to compare":  {failure: "could not be compared"},
		"negatives":           {frozen: []float32{0, 1}, live: unit, failure: "relates the rows"},
	} {
		alone := withGradients(unit, unit)
		alone.BatchNorm, alone.Noise = c.batchNorm, c.noise
		r := Compare(alone, []Record{withGradients(c.frozen, c.live)}, c.loss)
		if !strings.Contains(fmt.Sprint(r.Lines), c.line) || !strings.Contains(r.Failure, c.failure) ||
			(r.Failure == "") != (c.failure == "") {
			t.Errorf("%s: got %+v", name, r)
		}
	}
}

func TestAScriptThatChangesTheSumFails(t *testing.T) {
	withUpdate := func(update float32) Record {
		return Record{Gradients: []Gradient{{Sketch: []float32{1}, Update: []float32{update}}}}
	}
	for update, fails := range map[float32]bool{1.01: false, 2: true} {
		r := Compare(withUpdate(1), []Record{withUpdate(update)}, "sum")
		if strings.Contains(r.Failure, "changes the summed gradient") != fails || r.Lines[1].Label != "updates" {
			t.Errorf("an update of %v: got %+v", update, r)
		}
	}
}

func TestTheLimitIsTheLargestPartBesidesTheModel(t *testing.T) {
	timed := func(seconds, work, exchange float64) Record {
		return Record{Peer: "a", Steps: []Step{{}, {Time: seconds, Position: 1, Work: work, Exchange: exchange}}}
	}
	for want, shared := range map[string][]Record{
		"2.00x on 2 peers: a step takes 1 s, and 2 s alone": {timed(1, 0, 0), timed(1, 0, 0)},
		"the model's passes, which take 90 %":               {timed(1, 0.9, 0), timed(1, 0.2, 0.7)},
		"sending the gradients, which takes 50 %":           {timed(1, 0.4, 0.5), timed(1, 0.4, 0.5)},
		"optimizer's step, which takes 60 %":                {timed(1, 0.3, 0.1), timed(1, 0.3, 0.1)},
		"too few steps":                                     {{}, {}},
	} {
		if got := fmt.Sprint(Compare(timed(2, 0, 0), shared, "").Lines); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestARecordIsReadFromTheLinesOfAScript(t *testing.T) {
	var r Record
	for _, line := range []string{
		"loss 0.3", mark + "{", mark + `{"gradients": [{"step": 1, "sketch": [2]}]}`,
		"[rank0]:" + mark + `{"gradients": [{"step": 2, "sketch": [3]}]}`, mark + `{"noise": true, "complete": true}`,
	} {
		if r.Complete {
			t.Fatalf("complete before %q", line)
		}
		r.Read("a", line)
	}
	if got := fmt.Sprint(r.Gradients); got != "[{1 [2] [] false} {2 [3] [] false}]" || !r.Complete || !r.Noise {
		t.Errorf("got %+v", r)
	}
}
