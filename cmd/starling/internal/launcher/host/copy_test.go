//go:build linux || darwin

package host

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

func backdate(t *testing.T, root string, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.Chtimes(filepath.Join(root, name), time.Time{}, time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOnlyANewRunRestoresWhatTheScriptHasChanged(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := t.TempDir()
	write(t, root, "log", "a", "state", "0")
	backdate(t, root, "log", "state")
	copyFolder(t, c, root)
	write(t, place.Dir, "project/log", "ab", "project/state", "1", "run/"+recordFile, `{"starts": 1}`)
	for _, step := range [][2]string{{"run", "log=ab state=1 "}, {"next", "log=a state=0 "}} {
		place.Run = step[0]
		if _, err := c.Open(place); err != nil {
			t.Fatal(err)
		}
		if copyFolder(t, c, root); contents(t, c) != step[1] {
			t.Errorf("%s has %s, want %s", place.Run, contents(t, c), step[1])
		}
	}
}

func TestAnInterruptedCopyIsRepeated(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := t.TempDir()
	write(t, root, "data", "old")
	backdate(t, root, "data")
	copyFolder(t, c, root)
	if _, err := call[[]int](c, opPlan, []project.File{{Path: "data", Size: 3}, {Path: "extra", Size: 2}}); err != nil {
		t.Fatal(err)
	}
	write(t, place.Dir, "project/data", "new", "project/extra", "h", "run/"+recordFile, `{"starts": 1}`)
	if copyFolder(t, c, root); contents(t, c) != "data=old " {
		t.Errorf("the copy holds %s", contents(t, c))
	}
}

func TestCopyRenamesWhatIsInItsWay(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := t.TempDir()
	write(t, root, "a/x", "", "b/x", "")
	copyFolder(t, c, root)
	write(t, place.Dir, "project/a/cache", "1", "project/b/cache", "2", "project/c", "3")
	write(t, place.Dir, "run/"+recordFile, `{"starts": 1}`)
	if err := errors.Join(os.RemoveAll(root+"/a"), os.RemoveAll(root+"/b"), os.Symlink("c", root+"/b")); err != nil {
		t.Fatal(err)
	}
	write(t, root, "a", "4", "c/x", "5")
	copyFolder(t, c, root)
	got := regexp.MustCompile(`-\d+`).ReplaceAllString(contents(t, c), "")
	if want := "a=4 a.old/cache=1 b.old/cache=2 c/x=5 c.old=3 "; got != want {
		t.Errorf("the copy holds %s, want %s", got, want)
	}
}

func TestLinksToFoldersWorkInTheCopy(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	root := dir + "/root"
	write(t, dir, "data/x", "outside", "root/own/x", "inside")
	if err := errors.Join(os.Symlink("../data", root+"/out"), os.Symlink(root+"/own", root+"/in"),
		os.Symlink(dir+"/absent", root+"/broken")); err != nil {
		t.Fatal(err)
	}
	copyFolder(t, c, root)
	os.RemoveAll(root)
	for name, want := range map[string]string{"out/x": "outside", "in/x": "inside"} {
		if got, err := os.ReadFile(filepath.Join(place.Dir, "project", name)); string(got) != want {
			t.Errorf("%s holds %q, %v", name, got, err)
		}
	}
	report, err := c.Check(Script{Command: []string{"sh"}})
	if err != nil || len(report.Notes) != 2 || !strings.HasPrefix(report.Notes[1], "the link broken leads to") {
		t.Errorf("got %q, %v", report.Notes, err)
	}
}

func TestAPeersFolderInsideTheProjectIsNotCopied(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := filepath.Dir(place.Dir)
	write(t, root, "train.py", "")
	copyFolder(t, c, root)
	write(t, string(place.runDir()), RunKeyFile, "secret")
	if copyFolder(t, c, root); contents(t, c) != "train.py= " {
		t.Errorf("the copy holds %s", contents(t, c))
	}
}
