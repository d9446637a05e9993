package audit

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/vec"
)

const halfPrecision = 0x1p-7

// sampleAt returns a sample in float32 whose gradient is at a distance from that of sampleAt(0).
func sampleAt(distance float32, edits ...func(*Sample)) *Sample {
	s := &Sample{Sketch: make([]float32, SketchSize), Loss: 2, Longest: 1, Precision: SinglePrecision, Rounding: 1e-6}
	s.Sketch[0], s.Sketch[1] = 1, distance
	for _, edit := range edits {
		edit(s)
	}
	return s
}

func rounds(precision, rounding float64) func(*Sample) {
	return func(s *Sample) { s.Precision, s.Rounding = precision, rounding }
}

func TestCompare(t *testing.T) {
	whole := func(s *Sample) { s.IsWhole, s.Rounding = true, 0 }
	noise := func(id uint32) func(*Sample) { return func(s *Sample) { s.Noise = id } }
	times := func(factor float32) func(*Sample) {
		return func(s *Sample) { s.Sketch[0], s.Sketch[1] = factor*s.Sketch[0], factor*s.Sketch[1] }
	}
	otherInputs, otherLoss := func(s *Sample) { s.Inputs = 1 }, func(s *Sample) { s.Loss = 3 }
	weights := func(w float32) func(*Sample) { return func(s *Sample) { s.Weights, s.Rounding = []float32{w}, 1e-4 } }
	half := rounds(halfPrecision, 0)
	for name, c := range map[string]struct {
		a, b *Sample
		want Outcome
	}{
		"another order of terms":  {sampleAt(1e-3), sampleAt(0), Agrees},
		"one percent":             {sampleAt(0.01), sampleAt(0), Differs},
		"no gradient":             {sampleAt(0, times(0)), sampleAt(0), Differs},
		"a loss scale":            {sampleAt(0, times(65536)), sampleAt(0), Differs},
		"no labels at either":     {sampleAt(0, times(0)), sampleAt(0, times(0)), Unknown},
		"an overflow":             {&Sample{}, sampleAt(0), Unknown},
		"another piece":           {sampleAt(1, whole), sampleAt(0), Unknown},
		"a row that fits":         {sampleAt(0.1, times(1e-6)), sampleAt(0, times(1e-6)), Agrees},
		"bfloat16 beside float32": {sampleAt(0.15, rounds(halfPrecision, 0.1)), sampleAt(0), Agrees},
		"beyond its rounding":     {sampleAt(0.3, rounds(halfPrecision, 0.1)), sampleAt(0), Differs},
		"a noisy device":          {sampleAt(1, rounds(SinglePrecision, 1)), sampleAt(0), Differs},
		"a noisy model": {
			sampleAt(1, rounds(SinglePrecision, 1)), sampleAt(0, rounds(SinglePrecision, 1)), Resembles,
		},
		"weights that have drifted":  {sampleAt(0.01, weights(1.00001)), sampleAt(0, weights(1)), Agrees},
		"the same random numbers":    {sampleAt(1, noise(1)), sampleAt(0, noise(1)), Differs},
		"random numbers at only one": {sampleAt(1, noise(1)), sampleAt(0), Differs},
		"other random numbers":       {sampleAt(1, noise(1)), sampleAt(0, noise(2)), Resembles},
		"other inputs":               {sampleAt(1, otherInputs), sampleAt(0), Resembles},
		"other inputs, same result":  {sampleAt(0, otherInputs), sampleAt(0), Agrees},
		"other inputs, other length": {sampleAt(100, whole, otherInputs), sampleAt(0, whole), Differs},
		"unmeasured half":            {sampleAt(1, whole, half), sampleAt(0, whole), Resembles},
		"that with another loss":     {sampleAt(1, whole, half, otherLoss), sampleAt(0, whole), Differs},
		"other data":                 {&Sample{Data: []float32{1, 2}}, &Sample{Data: []float32{1, 3}}, Differs},
		"unknown data":               {&Sample{Data: []float32{1, 0}}, &Sample{Data: []float32{1, 3, 4}}, Unknown},
	} {
		if ab, ba := Compare(c.a, c.b), Compare(c.b, c.a); ab.Outcome != c.want || ba.Outcome != c.want {
			t.Errorf("%s: got %d and %d, want %d", name, ab.Outcome, ba.Outcome, c.want)
		}
	}
}

func TestExtremeSamplesGiveAValidStanding(t *testing.T) {
	for _, s := range []*Sample{sampleAt(math.MaxFloat32), sampleAt(1, func(s *Sample) { s.Loss = math.MaxFloat64 })} {
		var standing Standing
		standing.Note(Compare(s, sampleAt(0, func(s *Sample) { s.Sketch[0], s.Longest = 0, 0 })), true)
		if !standing.Valid() || !standing.IsDoubted() {
			t.Errorf("got %+v", standing)
		}
	}
}

func TestHold(t *testing.T) {
	right, wrong, excused := sampleAt(0), sampleAt(1), sampleAt(2, func(s *Sample) { s.Inputs = 1 })
	for name, c := range map[string]struct {
		samples  []*Sample
		winner   int
		outvoted []int
	}{
		"none":                        {[]*Sample{nil, nil}, -1, nil},
		"a tie":                       {[]*Sample{wrong, right}, 0, []int{1}},
		"a majority":                  {[]*Sample{wrong, nil, right, right}, 2, []int{0}},
		"an overflow at the first":    {[]*Sample{{}, right, wrong}, 1, []int{2}},
		"one that resembles all else": {[]*Sample{excused, wrong, right, right}, 2, []int{1}},
	} {
		if v := Hold(c.samples); v.Winner != c.winner || !slices.Equal(v.Outvoted, c.outvoted) {
			t.Errorf("%s: got %+v", name, v)
		}
	}
}

func TestWhatExcludesATrainer(t *testing.T) {
	findings := map[rune]Finding{'+': {Outcome: Agrees}, '-': {Outcome: Differs}, 'd': {Outcome: Differs, Subject: Data}}
	for audits, want := range map[string]bool{
		"--": false, "---": true, "---++++++": true, "-++-++-++-": false, "-+-+-+-": true, "d++d++": false, "d++d++d": true,
	} {
		var s Standing
		for _, each := range audits {
			s.Note(findings[each], true)
		}
		if s.IsExcluded() != want {
			t.Errorf("%s leads to %+v", audits, s)
		}
	}
	var s Standing
	for range 2 * maxDoubt {
		s.Note(findings['-'], false)
	}
	if !s.IsDoubted() {
		t.Errorf("differences that are not binding lead to %+v", s)
	}
}

func TestLengths(t *testing.T) {
	for _, c := range []struct {
		spread, next float64
		want         Surprise
	}{{0.5, 2, Usual}, {0.01, 1.2, Unusual}, {0.5, 0, Unusual}, {0.5, 5, Unusual}, {0.5, 20, Outlier}} {
		var l Lengths
		for i := range 2 * lengthWindow {
			if got := l.Add(1 + c.spread*(float64(i%2)-0.5)); got != Usual {
				t.Errorf("%+v: length %d is %d", c, i, got)
			}
		}
		if got := l.Add(c.next); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestASketchKeepsDistances(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	a, b := make([]float32, 10000), make([]float32, 10000)
	for i := range a {
		a[i] = 1 + random.Float32()
		b[i] = a[i] + 0.1*random.Float32()
	}
	if ratio := vec.Distance(SketchOf(a), SketchOf(b)) / vec.Distance(a, b); math.Abs(ratio-1) > 0.2 {
		t.Errorf("it changes the distance by a factor of %.2f", ratio)
	}
	if a[7] = float32(math.NaN()); SketchOf(a) != nil {
		t.Error("NaN has a sketch")
	}
}
