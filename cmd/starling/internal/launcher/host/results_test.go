package host

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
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

func TestRestartsKeepOneSetOfRotatedCheckpoints(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		state, cleared string
		steps          int // at the second restart; the first is at step 20
		want           []string
	}{
		"rotated":     {`{}`, "checkpoint-10 checkpoint-20", 40, nil},
		"best":        {`{"best_model_checkpoint": "o/checkpoint-10"}`, "checkpoint-10 checkpoint-20", 40, []string{"10"}},
		"all cleared": {`{}`, ".", 40, []string{"10", "20"}},
		"not trained": {`{}`, "checkpoint-10 checkpoint-20", 20, []string{"10", "20"}},
	} {
		client, place := connect(t)
		dir, out := place.runDir(), filepath.Join(place.Dir, copyDir, "out")
		copyFolder(t, client, t.TempDir())
		restart := func(steps int) {
			write(t, dir.path(CheckpointsDir), "ckpt-1/"+manifestFile, fmt.Sprintf(`{"steps": %d}`, steps))
			if err := Preserve(string(dir)); err != nil {
				t.Fatal(err)
			}
		}
		write(t, out, "checkpoint-10/"+trainerState, "{}", "checkpoint-20/"+trainerState, c.state)
		restart(20)
		noted := ""
		for folder := range strings.FieldsSeq(c.cleared) {
			noted += "clear " + path.Join("out", folder) + "\x00"
			if err := os.RemoveAll(filepath.Join(out, folder)); err != nil {
				t.Fatal(err)
			}
		}
		write(t, string(dir), writesFile, noted)
		write(t, out, "checkpoint-40/"+trainerState, "{}")
		restart(c.steps)

		var got []string
		for _, r := range place.replaced() {
			got = append(got, strings.TrimPrefix(path.Dir(r.Path), "out/checkpoint-"))
		}
		stored, _ := os.ReadDir(dir.path("before-restart-1/out"))
		if slices.Sort(got); !slices.Equal(got, c.want) || len(stored) != len(c.want) {
			t.Errorf("%s: the checkpoints %q come back and %v are stored, want %q", name, got, stored, c.want)
		}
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

func TestOnlyANewPeerTakesInterimFiles(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := t.TempDir()
	write(t, root, "out/last", "interim")
	f, _ := Describe(root, "out/last")
	f.Interim = true
	expect := func(want string) {
		t.Helper()
		if _, err := c.Copy(root, []project.File{f}); err != nil {
			t.Fatal(err)
		}
		results, err := c.Results()
		isResult := slices.ContainsFunc(results, func(r Result) bool { return r.Path == f.Path && r.Kind == Written })
		if got := contents(t, c); !isResult || got != want {
			t.Errorf("the copy has %q, and its results are %+v, %v", got, results, err)
		}
	}
	expect("out/last=interim ")
	write(t, string(place.runDir()), recordFile, `{"starts": 1}`)
	expect("out/last=interim ")
	write(t, filepath.Join(place.Dir, copyDir), "out/last", "newer")
	f.Size-- // as after another stop
	expect("out/last=newer ")
}

func TestAResumedRunKeepsAResultThatTheProjectLacks(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := t.TempDir()
	write(t, root, "best", "old", "unused", "old")
	copyFolder(t, c, root)
	write(t, string(place.runDir()), recordFile, `{"starts": 1}`)
	write(t, filepath.Join(place.Dir, copyDir), "best", "trained")
	copyFolder(t, c, t.TempDir())
	if got := contents(t, c); got != "best=trained " {
		t.Errorf("the copy has %q", got)
	}
}
