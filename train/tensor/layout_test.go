package tensor

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// model has a tensor of every kind.
func model() []Spec {
	return []Spec{
		{Name: "w", Shape: []int{2, 3}, Type: F32},
		{Name: "half", Shape: []int{3000}, Type: BF16, Policy: Average},
		{Name: "ids", Shape: []int{5}, Type: "U8", Policy: Keep},
		{Name: "count", Type: I64, Policy: Maximum},
		{Name: "frozen", Shape: []int{2}, Type: F32, Policy: Keep},
		{Name: "wide", Shape: []int{2}, Type: F64},
	}
}

func TestLayout(t *testing.T) {
	t.Parallel()
	if err := Check(model()); err != nil {
		t.Fatal(err)
	}
	l := NewLayout(model())
	if want := []int64{0, 64, 6080, 6144, 6208, 6272}; !slices.Equal(l.Offsets, want) {
		t.Errorf("offsets %v, want %v", l.Offsets, want)
	}
	if l.Bytes != 6336 || l.Params != 6+3000+1+2 {
		t.Errorf("%d bytes and %d parameters", l.Bytes, l.Params)
	}
	buffer := make([]byte, l.Bytes)
	vector := make([]float32, l.Params)
	for i := range vector {
		vector[i] = float32(i % 100)
	}
	vector[3006] = 77.0 / (1 << 24) // the counter
	l.Write(buffer, vector)
	if got := l.Read(buffer, nil); !slices.Equal(got, vector) {
		t.Error("a vector did not survive")
	}
	if got := buffer[l.Offsets[3]]; got != 77 {
		t.Errorf("the counter is %d", got)
	}
	vector[3006] = 5.0 / (1 << 24)
	l.Write(buffer, vector)
	if got := buffer[l.Offsets[3]]; got != 77 {
		t.Errorf("the counter went down to %d", got)
	}
}

func TestKeptTensorsAreLeftAlone(t *testing.T) {
	t.Parallel()
	l := NewLayout(model())
	buffer := make([]byte, l.Bytes)
	copy(l.Of(2, buffer), "abcde")
	copy(l.Of(4, buffer), "12345678")
	l.Write(buffer, make([]float32, l.Params))
	kept := l.Kept(buffer)
	if string(kept) != "abcde12345678" {
		t.Fatalf("kept %q", kept)
	}
	other := make([]byte, l.Bytes)
	l.SetKept(other, kept)
	if !bytes.Equal(other, buffer) {
		t.Error("what was kept is elsewhere")
	}
}

// Mixing moves parameters by less than a BF16 can tell; over many rounds nothing of it may be lost.
func TestSmallChangesAddUpInCoarseTypes(t *testing.T) {
	t.Parallel()
	l := NewLayout([]Spec{{Name: "w", Shape: []int{1}, Type: BF16}})
	buffer := make([]byte, l.Bytes)
	base := []float32{1}
	for range 100 {
		l.Write(buffer, base)
		base = l.Read(buffer, base) // the trainer did nothing
		base[0] += 0.001
	}
	if math.Abs(float64(base[0])-1.1) > 1e-5 {
		t.Errorf("100 changes of 0.001 made 1 into %v", base[0])
	}
}

// Where tensors follow one another without a gap they are read at once.
func TestPlainTensors(t *testing.T) {
	t.Parallel()
	l := NewLayout([]Spec{
		{Name: "a", Shape: []int{32}, Type: F32},
		{Name: "b", Shape: []int{3}, Type: F32},
		{Name: "c", Shape: []int{61}, Type: BF16},
		{Name: "d", Shape: []int{2}, Type: F32},
	})
	buffer := make([]byte, l.Bytes)
	vector := make([]float32, l.Params)
	for i := range vector {
		vector[i] = float32(i)
	}
	l.Write(buffer, vector)
	if got := l.Read(buffer, nil); l.plain != 35 || !slices.Equal(got, vector) {
		t.Errorf("%d are plain, and all are %v", l.plain, got)
	}
}

// What is added to a variance may be more than there is of it by now: it stays one.
func TestVariancesAreNeverNegative(t *testing.T) {
	t.Parallel()
	l := NewLayout([]Spec{
		{Name: "running_var", Shape: []int{2}, Type: F32, Policy: Variance}, {Name: "w", Shape: []int{1}, Type: F32},
	})
	buffer := make([]byte, l.Bytes)
	l.Write(buffer, []float32{0.5, -0.25, -1})
	memory := make([]float32, 2)
	if F32.Read(memory, l.Of(0, buffer)); !slices.Equal(memory, []float32{0.25, 0.0625}) {
		t.Errorf("the trainer sees %v", memory)
	}
	if got := l.Read(buffer, nil); !slices.Equal(got, []float32{0.5, 0.25, -1}) {
		t.Errorf("peers exchange %v", got)
	}
}

func TestNameOfAParameter(t *testing.T) {
	t.Parallel()
	l := NewLayout(model())
	for i, want := range map[int]string{0: "w", 5: "w", 6: "half", l.Params: ""} {
		if got := l.Name(i); got != want {
			t.Errorf("parameter %d is in %q, want %q", i, got, want)
		}
	}
}

func TestModelsThatCannotBe(t *testing.T) {
	t.Parallel()
	many := slices.Repeat([]Spec{{Name: "x", Type: F32}}, MaxTensors+1)
	huge := Spec{Name: "x", Shape: []int{1 << 30}, Type: F32}
	also := huge
	also.Name = "y"
	for want, specs := range map[string][]Spec{
		"no tensor is averaged":                   nil,
		"4097 tensors":                            many,
		`tensor "x" is declared twice`:            {{Name: "x", Type: F32}, {Name: "x", Type: F32}},
		"not printable":                           {{Name: "a\n", Type: F32}},
		`unknown dtype "F8"`:                      {{Name: "x", Type: "F8"}},
		"the shape [3 0]":                         {{Name: "x", Type: F32, Shape: []int{3, 0}}},
		"at most 2147483647 elements":             {{Name: "x", Type: F32, Shape: []int{1 << 40}}},
		"has 9 dimensions":                        {{Name: "x", Type: F32, Shape: make([]int, 9)}},
		"is I64 and cannot be averaged":           {{Name: "x", Type: I64}},
		"the policy maximum is for I64":           {{Name: "x", Type: F32, Policy: Maximum}},
		`unknown policy "min"`:                    {{Name: "x", Type: F32, Policy: "min"}},
		"2147483648 elements: at most 2147483647": {huge, also},
	} {
		if err := Check(specs); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
	if got, want := model()[0].String(), `"w" is [2, 3] F32`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestAveragedLeavesOutCountersAndFrozenTensors(t *testing.T) {
	specs := Float32Specs([]train.Tensor{
		{Name: "weight", Shape: []int{2, 3}},
		{Name: "frozen", Shape: []int{5}},
		{Name: "count", Shape: []int{1}},
		{Name: "bias", Shape: []int{2}},
	})
	specs[1].Policy = Frozen
	specs[2].Type, specs[2].Policy = I64, Maximum
	if got, want := NewLayout(specs).Averaged(), []vec.Range{{Hi: 6}, {Lo: 7, Hi: 9}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBodyLeavesOutTheVocabulary(t *testing.T) {
	for name, c := range map[string]struct {
		shapes [][]int
		body   []int // indices
	}{
		"tied embedding":     {[][]int{{50257, 768}, {1024, 768}, {768, 3072}, {3072}}, []int{1, 2, 3}},
		"output with a bias": {[][]int{{30522, 64}, {256, 64}, {30522, 64}, {30522}}, []int{1}},
		"transposed output":  {[][]int{{32000, 64}, {64, 256}, {64, 32000}}, []int{1}},
		"few symbols":        {[][]int{{128, 8}, {32, 8}}, []int{0, 1}},
		"wide layers":        {[][]int{{11008, 4096}, {128, 9216}}, []int{0, 1}},
		"nothing else":       {[][]int{{10000, 16}, {20000, 16}}, nil},
		"equal tables of a recommender": {
			append(slices.Repeat([][]int{{100000, 16}}, 5), []int{16, 13}, []int{64, 96}, []int{1, 64}),
			[]int{5, 6, 7},
		},
		"adapters of wide layers, and of the output": {
			append(slices.Repeat([][]int{{11008, 8}, {11008, 8}, {8, 11008}}, 3), []int{32000, 8}),
			[]int{0, 1, 2, 3, 4, 5, 6, 7, 8},
		},
	} {
		var specs []Spec
		for _, shape := range c.shapes {
			specs = append(specs, Spec{Shape: shape, Type: F32})
		}
		layout := NewLayout(specs)
		var want []vec.Range
		for _, i := range c.body {
			want = append(want, layout.Averaged()[i])
		}
		if got := layout.Body(); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
