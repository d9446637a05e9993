package testkit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Fields holds the values of a JSON text by their paths, such as "plan.tasks.0.peer". The value of a list is its
// length. Fields lets a test compare a message with a released one, whose reader ignores added fields.
type Fields map[string]string

// FieldsOf parses a JSON text.
func FieldsOf(t *testing.T, text []byte) Fields {
	t.Helper()
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber() // a hash does not fit a float64
	var value any
	if err := in.Decode(&value); err != nil {
		t.Fatalf("%.200q: %v", text, err)
	}
	f := Fields{}
	f.add("", value)
	return f
}

func (f Fields) add(path string, value any) {
	child := func(name string) string { return strings.TrimPrefix(path+"."+name, ".") }
	switch v := value.(type) {
	case nil:
		f[path] = ""
	case map[string]any:
		if len(v) == 0 {
			f[path] = ""
		}
		for name, each := range v {
			f.add(child(name), each)
		}
	case []any:
		f[path] = strconv.Itoa(len(v))
		for i, each := range v {
			f.add(child(strconv.Itoa(i)), each)
		}
	default:
		f[path] = fmt.Sprint(v)
	}
}

// Within returns the fields at or below some paths.
func (f Fields) Within(paths ...string) Fields {
	within := maps.Clone(f)
	maps.DeleteFunc(within, func(field, _ string) bool {
		return !slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(field+".", path+".") })
	})
	return within
}

// Differences describes the released fields that have another value in f. An absent field equals a zero value.
func (f Fields) Differences(released Fields) (differences []string) {
	isZero := func(value string) bool { return value == "" || value == "0" || value == "false" }
	for path, want := range released {
		if got := f[path]; got != want && (!isZero(got) || !isZero(want)) {
			differences = append(differences, fmt.Sprintf("%s is %q, and was %q", path, got, want))
		}
	}
	slices.Sort(differences)
	return differences
}
