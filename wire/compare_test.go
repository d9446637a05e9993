package wire

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// TestCompareIsSymmetric draws two hellos that differ in some of the fields: both ends must reach the
// same code, accept exactly when nothing that matters differs, and write texts that can be sent.
func TestCompareIsSymmetric(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		mine := drawHello(t)
		theirs := mine
		other := drawHello(t)
		if rapid.Bool().Draw(t, "version") {
			theirs.Version++
		}
		if rapid.Bool().Draw(t, "run") {
			theirs.RunName = other.RunName
		}
		if rapid.Bool().Draw(t, "model") {
			theirs.Signature = other.Signature
		}
		if rapid.Bool().Draw(t, "initial") {
			theirs.Initial = other.Initial
		}
		if rapid.Bool().Draw(t, "recipe") {
			theirs.Recipe = other.Recipe
		}
		here, there := Compare(mine, theirs), Compare(theirs, mine)
		if (here == nil) != (there == nil) || here != nil && here.Code != there.Code {
			t.Fatalf("here %+v, there %+v", here, there)
		}
		if want := theirs.Version == mine.Version && theirs.RunName == mine.RunName &&
			Diff(mine.Signature, theirs.Signature) == "" && alike(mine.Initial, theirs.Initial) &&
			alike(mine.Recipe, theirs.Recipe); want != (here == nil) {
			t.Fatalf("%+v for\n%+v and\n%+v", here, mine, theirs)
		}
		if here != nil {
			if _, err := (Format{}).Append(nil, *here); err != nil {
				t.Fatalf("the refusal cannot be sent: %v", err)
			}
		}
	})
}

// alike compares fields of which the zero value is not compared.
func alike[T comparable](a, b T) bool {
	var zero T
	return a == b || a == zero || b == zero
}

func TestDiffAgreesWithHash(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		a, b := drawHello(t).Signature, drawHello(t).Signature
		if rapid.Bool().Draw(t, "prefix") {
			b = a[:rapid.IntRange(0, len(a)).Draw(t, "length")]
		}
		if equal := a.Hash() == b.Hash(); equal != (Diff(a, b) == "") || (Diff(a, b) == "") != (Diff(b, a) == "") {
			t.Fatalf("hashes equal: %v, differences %q and %q", equal, Diff(a, b), Diff(b, a))
		}
	})
}

func TestBothEndsExplainWithheldBuffers(t *testing.T) {
	w, queue := Tensor{Name: "w", Shape: []int{2}}, Tensor{Name: "queue", Shape: []int{4}}
	older, newer := Hello{Name: "a", Signature: Signature{queue, w}}, Hello{Name: "b", Signature: Signature{Withheld(), w}}
	other := Hello{Name: "c", Signature: Signature{queue}}
	for want, got := range map[string]string{
		`a averages buffers such as "queue" and this peer does not: upgrade`: Compare(newer, older).Text,
		`this peer averages buffers such as "queue" and b does not: upgrade`: Compare(older, newer).Text,
		"model id": Compare(newer, other).Text,
		"upgrade":  Diff(older.Signature, newer.Signature), // what a released agent prints
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := newer.Signature.Params(); got != 2 {
		t.Errorf("%d parameters, want 2", got)
	}
}

func TestModelSettingsMustMatchIfBothHaveThem(t *testing.T) {
	mine := Hello{Name: "a", Habits: "train.lr=1 model.labels=x,y model.lora_scale=2"}
	for habits, want := range map[string]string{
		"train.lr=2":                    "",
		"train.lr=2 model.lora_scale=2": "",
		"train.lr=2 model.lora_scale=4": "b has model.lora_scale 4 (here 2): " +
			"give the adapters of both the same rank, alpha and target modules",
		"model.labels=y,x model.other=1": "b has model.labels y,x (here x,y): " +
			"the parameters would mean different things, so give both the same, in the same order",
	} {
		theirs, got := Hello{Name: "b", Habits: habits}, ""
		if r := Compare(mine, theirs); r != nil {
			got = r.Text
		}
		if back := Compare(theirs, mine); got != want || (back == nil) != (want == "") {
			t.Errorf("%s: got %q and %v in return, want %q", habits, got, back, want)
		}
	}
}
