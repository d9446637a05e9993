package topology

import (
	"slices"
	"strings"
	"testing"
)

func mustParse(t *testing.T, text string) value {
	t.Helper()
	v, err := parseJSON([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestJSONKeepsTheOrderOfKeys(t *testing.T) {
	t.Parallel()
	var keys []string
	for _, item := range mustParse(t, `{"z": null, "a": [1, {"x": 2}], "m": true}`).items {
		keys = append(keys, item.key)
	}
	if !slices.Equal(keys, []string{"z", "a", "m"}) {
		t.Errorf("keys %q", keys)
	}
}

func TestGetPrefersTheExactKey(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"ID": 1}`:          "1",
		`{"ID": 1, "id": 2}`: "2",
		`{"id": 2, "ID": 1}`: "2",
		`{"other": 1}`:       "",
		`["id"]`:             "",
	} {
		if got := mustParse(t, text).get("id").text; got != want {
			t.Errorf("id of %s is %q, want %q", text, got, want)
		}
	}
}

func TestJSONNames(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`"K\u00f6ln"`:          "Köln",
		`-3`:                   "-3",
		`4.0`:                  "4",
		`12345678901234567890`: "12345678901234567890",
		`[1]`:                  "(1,)",
		`[[0, 1], "a"]`:        "((0, 1), 'a')",
		`1.5`:                  "",
		`1e3`:                  "",
		`true`:                 "",
		`[null]`:               "",
		`{}`:                   "",
	} {
		if got, err := mustParse(t, text).name(); got != want || (err == nil) != (want != "") {
			t.Errorf("%s is called %q (%v), want %q", text, got, err, want)
		}
	}
}

func TestJSONOfTooManyValuesIsNotParsed(t *testing.T) {
	t.Parallel()
	_, err := parseJSON([]byte("[" + strings.Repeat("0,", maxValues+1) + "0]"))
	if err == nil || !strings.Contains(err.Error(), "use the format edges") {
		t.Errorf("error %v", err)
	}
}
