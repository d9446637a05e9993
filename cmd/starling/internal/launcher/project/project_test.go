package project

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// folder creates files from pairs of a name and its content.
func folder(t *testing.T, pairs ...string) string {
	t.Helper()
	root := t.TempDir()
	for i := 0; i < len(pairs); i += 2 {
		name := filepath.Join(root, pairs[i])
		err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(pairs[i+1]), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func selected(t *testing.T, root string, except ...string) (files, ignored string) {
	t.Helper()
	list, err := Select(t.Context(), root, 1<<20, except)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range list.Files {
		if !f.Mode.IsDir() && !strings.HasSuffix(f.Path, "ignore") {
			names = append(names, f.Path)
		}
	}
	return strings.Join(names, " "), strings.Trim(fmt.Sprint(list.Ignored), "[]")
}

func TestIgnoreFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files              []string
		in, want, excluded string
	}{
		"gitignore": {
			files: []string{".gitignore", "*.pt\n/out/\n!keep.pt\n", "a.pt", "", "keep.pt", "", "out/x", "", "b/out/y", ""},
			want:  "b/out/y keep.pt", excluded: "a.pt out/",
		},
		"nested": {
			files: []string{"a/.gitignore", "x\n", "a/x", "", "b/x", ""},
			want:  "b/x", excluded: "a/x",
		},
		"our file overrides": {
			files: []string{".gitignore", "data/\n", IgnoreFile, "!data/\nnotes\n", "data/x", "", "notes", ""},
			want:  "data/x", excluded: "notes",
		},
		"saved on Windows": {
			files: []string{IgnoreFile, "\ufeffsecret\r\nbig/\r\n", "secret", "", "big/x", "", "y", ""},
			want:  "y", excluded: "big/ secret",
		},
		"saved by PowerShell": {
			files: []string{IgnoreFile, "\xff\xfek\x00e\x00y\x00\r\x00\n\x00", "key", "", "y", ""},
			want:  "y", excluded: "key",
		},
		"never copied": {
			files: []string{".git/HEAD", "", "e/pyvenv.cfg", "", "c/conda-meta/x", "", "__pycache__/x", "", ".starling/x", ""},
		},
		"part of a repository": {
			files: []string{
				".git/info/exclude", "mine\n", ".gitignore", ".env\n/a/b/big\n", "a/.gitignore", "*.log\n",
				"a/b/.env", "", "a/b/big", "", "a/b/mine", "", "a/b/x.log", "", "a/b/x.py", "",
			},
			in: "a/b", want: "x.py", excluded: ".env big mine x.log",
		},
		"ignored by the repository above": {
			files: []string{".git/HEAD", "", ".gitignore", "*\n", "work/x.py", ""},
			in:    "work", want: "x.py",
		},
	} {
		files, ignored := selected(t, filepath.Join(folder(t, c.files...), c.in))
		if files != c.want || ignored != c.excluded {
			t.Errorf("%s: selected %q and ignored %q, want %q and %q", name, files, ignored, c.want, c.excluded)
		}
	}
}

func TestExceptions(t *testing.T) {
	t.Parallel()
	if files, _ := selected(t, folder(t, "model/w", "", "a/model", ""), "model"); files != "a/model" {
		t.Errorf("selected %q", files)
	}
}

func TestLinks(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("links need a privilege")
	}
	root, outside := folder(t), folder(t, "table.csv", "a,b\n")
	for name, target := range map[string]string{"a": outside + "/table.csv", "b": outside, "c": ".", "d": "nowhere"} {
		if err := os.Symlink(target, filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	list, err := Select(t.Context(), root, 100, nil)
	if err != nil || list.Count() != 4 || list.Bytes != 4 {
		t.Fatalf("got %+v, %v", list, err)
	}
	for i, want := range []string{"", outside, ".", "nowhere"} {
		if f := list.Files[i]; f.Link != want || f.Mode.IsRegular() != (want == "") {
			t.Errorf("got %+v, want a link to %q", f, want)
		}
	}
}

func TestAHugeFolderIsRefusedUnread(t *testing.T) {
	t.Parallel()
	root := folder(t, "a.py", "pass", "data sets/images", "")
	if err := os.Truncate(filepath.Join(root, "data sets/images"), 50e9); err != nil {
		t.Skip("no sparse files:", err)
	}
	_, err := Select(t.Context(), root, 1e9, nil)
	for _, want := range []string{"more than 1 GB", `mostly in "data sets"`, IgnoreFile, "--max-size", "--folder"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error lacks %q: %v", want, err)
		}
	}
}

func TestTooManyFiles(t *testing.T) {
	t.Parallel()
	s := &selection{limit: 1e9, List: List{Files: []File{{Path: "big", Size: 1e6}}}}
	for range MaxFiles {
		s.Files = append(s.Files, File{Path: "images/x"})
	}
	if err := s.checkLimits(); err == nil || !strings.Contains(err.Error(), `100000 files, mostly in "images"`) {
		t.Errorf("got %v", err)
	}
}

func TestSelectEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Select(ctx, folder(t, "a", ""), 100, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyOurIgnoreFileExcludesTrackedFiles(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	root := folder(t, ".gitignore", "*.json\nout/\n", IgnoreFile, "key.json\n",
		"settings.json", "", "key.json", "", "result.json", "", "out/a/README", "", "out/a/model", "", "out/b/model", "")
	for _, args := range [][]string{{"init"}, {"add", "-f", "settings.json", "key.json", "out/a/README"}} {
		if out, err := exec.Command("git", append([]string{"-C", root}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if got, _ := selected(t, root); got != "out/a/README settings.json" {
		t.Errorf("got %s", got)
	}
}
