package tensor

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Spec describes one tensor.
type Spec struct {
	Name   string `json:"name"`
	Shape  []int  `json:"shape"` // empty for a scalar
	Type   Number `json:"dtype"`
	Policy Policy `json:"policy,omitempty"`
}

// Policy selects how a tensor is combined with the neighbours' copies.
type Policy string

// Policies. The empty policy means Average.
const (
	Average  Policy = "average"  // averaged with the neighbours' copies
	Variance Policy = "variance" // averaged as standard deviations, so that it is never negative
	Maximum  Policy = "maximum"  // for counters: never decreases, and approaches the largest of all peers
	Keep     Policy = "keep"     // stays local
	Frozen   Policy = "frozen"   // never changes, and must be equal on all peers
)

// Limits of a model.
const (
	MaxTensors  = 4096
	maxName     = 512
	maxDims     = 8
	maxElements = math.MaxInt32
)

// Shared reports whether the tensor is part of the parameter vector that peers average.
func (s Spec) Shared() bool { return s.Policy != Keep && s.Policy != Frozen }

// Size returns the number of elements.
func (s Spec) Size() int {
	size := 1
	for _, n := range s.Shape {
		size *= n
	}
	return size
}

// String returns the tensor as `"fc.weight" is [10, 128] F32`.
func (s Spec) String() string {
	return fmt.Sprintf("%q is %s %s", s.Name, shape(s.Shape), s.Type)
}

func (s Spec) check() error {
	switch {
	case s.Name == "" || len(s.Name) > maxName || !utf8.ValidString(s.Name) ||
		strings.ContainsFunc(s.Name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("the name %.80q is empty, longer than %d bytes or not printable", s.Name, maxName)
	case len(s.Shape) > maxDims:
		return fmt.Errorf("tensor %q has %d dimensions: at most %d", s.Name, len(s.Shape), maxDims)
	case s.Type.Size() == 0:
		return fmt.Errorf("tensor %q: unknown dtype %.20q: use one of F32, BF16, F16, F64, I64, I32, I16, I8, U8, BOOL",
			s.Name, s.Type)
	}
	size := 1
	for _, n := range s.Shape {
		if n < 1 || size > maxElements/n {
			return fmt.Errorf("tensor %q has the shape %v: dimensions are 1 or more, with at most %d elements",
				s.Name, s.Shape, maxElements)
		}
		size *= n
	}
	switch s.Policy {
	case Average, Variance, "":
		if !s.Type.Float() {
			return fmt.Errorf("tensor %q is %s and cannot be averaged: give it the policy keep, or maximum for a counter",
				s.Name, s.Type)
		}
	case Maximum:
		if s.Type != I64 {
			return fmt.Errorf("tensor %q is %s, and the policy maximum is for I64", s.Name, s.Type)
		}
	case Keep, Frozen:
	default:
		return fmt.Errorf("tensor %q: unknown policy %.20q: use one of average, variance, maximum, keep, frozen",
			s.Name, s.Policy)
	}
	return nil
}

// Check returns an error if the tensors do not form a valid model.
func Check(specs []Spec) error {
	if len(specs) > MaxTensors {
		return fmt.Errorf("%d tensors: at most %d", len(specs), MaxTensors)
	}
	seen, total := make(map[string]bool, len(specs)), 0
	for _, s := range specs {
		if err := s.check(); err != nil {
			return err
		}
		if seen[s.Name] {
			return fmt.Errorf("tensor %q is declared twice", s.Name)
		}
		seen[s.Name] = true
		if s.Shared() {
			total += s.Size()
		}
	}
	switch {
	case total == 0:
		return errors.New("no tensor is averaged: declare those that are trained, with the policy average")
	case total > maxElements:
		return fmt.Errorf("%d elements: at most %d", total, maxElements)
	}
	return nil
}

// Diff describes the first difference between two models, or returns "" if there is none. The types of averaged tensors
// may differ. here and there name a and b in the description.
func Diff(a, b []Spec, here, there string) string {
	for _, shared := range []bool{true, false} {
		if text := diff(filterShared(a, shared), filterShared(b, shared), here, there); text != "" {
			return text
		}
	}
	return ""
}

func diff(a, b []Spec, here, there string) string {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i].Name != b[i].Name:
			return fmt.Sprintf("tensor %d is %q %s and %q %s", i, a[i].Name, here, b[i].Name, there)
		case a[i].form() != b[i].form():
			return fmt.Sprintf("%q is %s %s and %s %s", a[i].Name, a[i].form(), here, b[i].form(), there)
		}
	}
	switch {
	case len(a) > len(b):
		return fmt.Sprintf("%q is %s %s and missing %s", a[len(b)].Name, a[len(b)].form(), here, there)
	case len(b) > len(a):
		return fmt.Sprintf("%q is %s %s and missing %s", b[len(a)].Name, b[len(a)].form(), there, here)
	}
	return ""
}

// filterShared returns the tensors for which Shared equals shared.
func filterShared(specs []Spec, shared bool) []Spec {
	return slices.DeleteFunc(slices.Clone(specs), func(s Spec) bool { return s.Shared() != shared })
}

// form returns the properties of a tensor that must be equal on all peers.
func (s Spec) form() string {
	if s.Shared() {
		return shape(s.Shape)
	}
	return shape(s.Shape) + " " + string(s.Type)
}

func shape(dims []int) string { return strings.ReplaceAll(fmt.Sprint(dims), " ", ", ") }
