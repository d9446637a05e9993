package results

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"
)

// sizes are results in which fast takes 0.8 and 0.4 of the time of slow in case a, and 0.5 and 0.6 in case b.
func sizes() []Result {
	var all []Result
	for _, c := range []struct {
		name, count string
		slow, fast  float64
	}{{"a", "6", 10, 8}, {"a", "10", 15, 6}, {"b", "6", 20, 10}, {"b", "10", 20, 12}} {
		sweep := map[string]string{"case": c.name, "peers.count": c.count}
		all = append(all,
			Result{Recipe: "slow", Sweep: sweep, Time: c.slow}, Result{Recipe: "fast", Sweep: sweep, Time: c.fast})
	}
	return all
}

func TestAgainst(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		of, when, against string
		ok                bool
		text              string
	}{
		{"", "case = a", "count = 6", true, "time_s of fast case=a count=10 is 0.75 times that with count = 6"},
		{"slow", "case = a", "count = 6", true, "count=10 relative to slow is 0.5 times that with count = 6"},
		{"slow", "", "count = 6", false, "case=b count=10 relative to slow is 1.2 times that with count = 6"},
		{"", "count = 6", "case = b", true, "case=a count=6 is 0.8 times that with case = b"},
		{"", "", "count = 7", false, "is unknown"},
		{"", "count = 6", "count = 6", false, "no run matches"},
	} {
		e := Expectation{Metric: "time_s", Recipe: "fast", Of: c.of, When: c.when, Against: c.against, LessThan: new(1.0)}
		if v := Judge(e, sizes()); v.OK != c.ok || !strings.Contains(v.Text, c.text) || v.Findings != nil {
			t.Errorf("%s: %+v, want %q", e, v, c.text)
		}
	}
}

func TestClaimsKeepEveryFinding(t *testing.T) {
	t.Parallel()
	s := Summary{Runs: sizes()}
	for claim, bound := range []float64{0.9, 0.55} {
		e := Expectation{Claim: []string{"faster", "much faster"}[claim], Metric: "time_s", Of: "slow", AtMost: &bound}
		s.Expectations = append(s.Expectations, Judge(e, s.Runs))
	}
	var held []bool
	for _, f := range s.Expectations[1].Findings {
		held = append(held, f.OK)
	}
	if want := []bool{false, true, true, false}; !slices.Equal(held, want) {
		t.Errorf("the claim held %v, want %v", held, want)
	}
	var text strings.Builder
	if err := s.WriteTable(&text, Style{Repeat: func(r Result) string { return r.label() }}); err != nil {
		t.Fatal(err)
	}
	want := `expectations  1 ok, 1 failed
  ok      faster
          time_s is 0.4 to 0.8 times that of slow
  FAILED  much faster
          time_s of fast case=a count=6 is 0.8 times that of slow, expected at most 0.55
          repeat:  fast case=a count=6
`
	if !strings.HasSuffix(text.String(), want) {
		t.Errorf("got\n%s", &text)
	}
}

func TestLaterMetricsAreTheLastColumns(t *testing.T) {
	t.Parallel()
	s := Summary{Runs: []Result{{Time: 2, Iterations: 8, InfluenceShare: new(0.1)}}}
	var text strings.Builder
	if err := s.WriteCSV(&text); err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(text.String())).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	at := slices.Index(rows[0], "overloaded") + 1
	if want := []string{"0.1", "8", "0.25", "", ""}; !slices.Equal(rows[1][at:], want) {
		t.Errorf("%v are %q, want %q", rows[0][at:], rows[1][at:], want)
	}
}
