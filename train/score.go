package train

import (
	"fmt"
	"math"
)

// Score is the result of evaluating parameters on held-out samples.
type Score struct {
	Samples  int     // number evaluated
	Loss     float64 // mean; not finite if the parameters are not
	Accuracy float64 // fraction classified correctly; 0 for a regression
	// Recall is the fraction of each class's samples that were classified correctly, or 0 if its Support is 0.
	Recall  []float64
	Support []int   // number of samples in each class
	RMSE    float64 // root mean square error of a regression; 0 for classification
}

// Worst returns the class with the lowest recall, and that recall. The class is -1 for a regression. A high accuracy
// can hide a recall of 0 for a rare class.
func (s Score) Worst() (class int, recall float64) {
	class = -1
	for i, r := range s.Recall {
		if s.Support[i] > 0 && (class < 0 || r < recall) {
			class, recall = i, r
		}
	}
	return class, recall
}

// evalRows is the number of samples evaluated at a time.
const evalRows = 64

// Evaluate scores params on the first limit samples, or on all of them if limit is 0.
func Evaluate(model Model, params []float32, samples Samples, limit int) (Score, error) {
	if size := Size(model.Tensors()); len(params) != size {
		return Score{}, fmt.Errorf("%d parameters for a model of %d", len(params), size)
	}
	count := samples.Len()
	if limit > 0 {
		count = min(count, limit)
	}
	if count == 0 {
		return Score{}, fmt.Errorf("no samples to evaluate on: hold some of the data out")
	}
	t := newTally(model.Classes())
	width := samples.Features()
	x, y := make([]float32, min(count, evalRows)*width), make([]float32, min(count, evalRows))
	for from := 0; from < count; from += evalRows {
		rows := min(evalRows, count-from)
		for i := range rows {
			y[i] = samples.Read(from+i, x[i*width:(i+1)*width])
		}
		t.add(model.Outputs(params, x[:rows*width], rows), y[:rows])
	}
	return t.score(count), nil
}

// tally accumulates the sums for a Score.
type tally struct {
	loss             float64
	correct, support []int
	probability      []float32
}

func newTally(classes int) *tally {
	return &tally{correct: make([]int, classes), support: make([]int, classes), probability: make([]float32, classes)}
}

func (t *tally) add(outputs, targets []float32) {
	classes := len(t.support)
	for i, target := range targets {
		if classes == 0 {
			t.loss += halfSquare(outputs[i], target)
			continue
		}
		z, class := outputs[i*classes:(i+1)*classes], int(target)
		t.loss += softmax(z, t.probability, class)
		t.support[class]++
		if argmax(z) == class {
			t.correct[class]++
		}
	}
}

func (t *tally) score(samples int) Score {
	s := Score{Samples: samples, Loss: t.loss / float64(samples)}
	if len(t.support) == 0 {
		s.RMSE = math.Sqrt(2 * s.Loss)
		return s
	}
	s.Support, s.Recall = t.support, make([]float64, len(t.support))
	correct := 0
	for class, n := range t.support {
		correct += t.correct[class]
		if n > 0 {
			s.Recall[class] = float64(t.correct[class]) / float64(n)
		}
	}
	s.Accuracy = float64(correct) / float64(samples)
	return s
}
