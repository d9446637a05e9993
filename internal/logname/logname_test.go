package logname

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestParseInvertsRotated(t *testing.T) {
	for _, current := range []string{"events.jsonl", "events", ".events", "run.2024", "a.0001.jsonl", "v1.0001/log"} {
		for _, n := range []int{1, 9999, 10000} {
			if path, got := Parse(Rotated(current, n)); path != current || got != n {
				t.Errorf("%s parses as %s and %d", Rotated(current, n), path, got)
			}
		}
	}
}

// The writer of a log deletes old files, so List must return none that it did not write.
func TestList(t *testing.T) {
	files := fstest.MapFS{}
	for _, name := range []string{
		"e.10000.jsonl", "e.9999.jsonl", "e.0002.jsonl", "e.jsonl", "e.1.jsonl", "e.0000.jsonl", "e.00003.jsonl",
		"e.-004.jsonl", "e.0005.jsonl.gz", "e.0006", "f.0007.jsonl",
	} {
		files[name] = &fstest.MapFile{}
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", files); err != nil {
		t.Fatal(err)
	}
	if got, err := List("./e.jsonl"); err != nil || !slices.Equal(got, []int{2, 9999, 10000}) {
		t.Errorf("got %v, %v", got, err)
	}
}
