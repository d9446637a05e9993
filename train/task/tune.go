package task

import (
	"cmp"

	"github.com/starling-ml/starling/train"
)

const (
	// These are the highest learning rates that Tune chooses. Softmax is stable at a higher one, and needs it if columns
	// are correlated.
	tunedRate, softmaxRate = 0.1, 0.5
	// Steps of squared error overshoot from a rate of 1 over the squared length of a row. The curvature of cross-entropy
	// is at most half as large, and usually far less.
	regressionLimit, classificationLimit = 1, 8
	// tunedDecaySteps is the time scale of the schedule of a run without a step limit.
	tunedDecaySteps = 200
)

// tune chooses the optimizer's settings for a table. They follow from the schema, so all sites choose the same. A
// falling rate removes the noise of small batches, and the weight decay is that of a standard normal prior.
func (t *Task) tune() {
	schema, s := t.Schema(), &t.Spec
	s.StepLimit = classificationLimit
	if s.Kind == Regression {
		s.StepLimit = regressionLimit
	}
	if s.LR = tunedRate; s.Model == "softmax" {
		s.LR = softmaxRate
	}
	s.LR = min(s.LR, s.StepLimit/float64(len(schema.Columns)+1))
	s.WeightDecay = 1 / float64(cmp.Or(schema.Rows, max(t.Train().Len(), 1)))
	if s.Model == "softmax" && len(schema.Classes) == 2 { // the two outputs each have half of one logistic weight
		s.WeightDecay *= 2
	}
	s.Schedule = train.Schedule{Kind: "inverse-sqrt", Every: tunedDecaySteps}
	if s.TuneSteps > 0 {
		s.Schedule = train.Schedule{Kind: "cosine", Steps: s.TuneSteps}
	}
}

// Tuned reports whether Spec.Tune has chosen the optimizer's settings.
func (t *Task) Tuned() bool { return t.Spec.Tune && t.Spec.IsTable() }
