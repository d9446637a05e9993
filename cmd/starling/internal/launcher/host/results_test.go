package host

import (
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

func TestResultsIncludeWhatARestartHasReplaced(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root, copied := t.TempDir(), filepath.Join(place.Dir, copyDir)
	write(t, root, "same", "0", "edited", "0", "out/plots/old", "0")
	backdate(t, root, "edited")
	copyFolder(t, c, root)
	write(t, copied, "out/plots/best", "1", "edited", "2", "log", "3", "__pycache__/x", "0")
	if err := Preserve(string(place.runDir())); err != nil {
		t.Fatal(err)
	}
	write(t, copied, "log", "34", "out/plots/best", "5")

	results, err := c.Results()
	var names []string
	for _, r := range results {
		names = append(names, path.Join(r.Before, r.Path))
	}
	if want := []string{"edited", "log", "out/plots/best", "before-restart-1/out/plots/best"}; !slices.Equal(names, want) {
		t.Fatalf("got %q, %v, want %q", names, err, want)
	}
	var content []byte
	err = c.Send(results, func(_ Delivery, r io.Reader) (err error) {
		content, err = io.ReadAll(io.LimitReader(r, 5))
		return err
	})
	if err != nil || string(content) != "23451" {
		t.Errorf("got %q, %v", content, err)
	}
}

func TestACrowdedFolderLeavesRoomForTheResults(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{"data/%d/x": "data", "out/samples/%d": "out/samples", "%d": "."} {
		results := []Result{{File: project.File{Path: "out/model", Modified: 1}}}
		for i := range 1000 {
			results = append(results, Result{File: project.File{Path: fmt.Sprintf(pattern, i)}})
		}
		got := thin(results, 900)
		if last := got[len(got)-1]; got[0].Path != "out/model" || last.Kind != Crowded || last.Path != want {
			t.Errorf("%s: got %+v to %+v", pattern, got[0], last)
		}
	}
}
