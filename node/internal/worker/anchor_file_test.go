package worker

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestAnchorFileReturnsWhatWasWritten(t *testing.T) {
	var a anchorFile
	defer a.Release()
	got := make([]float32, 2)
	for _, err := range []error{a.Write(2, []float32{3}), a.Write(0, []float32{1, 2}), a.Read(1, got)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(got, []float32{2, 3}) {
		t.Errorf("got %v, want [2 3]", got)
	}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	if a.Release(); a.Write(0, got) == nil {
		t.Error("a released anchor was written without a place for its file")
	}
}
