//go:build linux || darwin

package launcher

import (
	"fmt"
	"os"
	"testing"
	"testing/fstest"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

func TestWhatACopyHasOfIgnoredFiles(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		".gitignore": {Data: []byte("*")}, "data/rows": {Data: make([]byte, 100)}, "logs/old": {Data: make([]byte, 5)},
	}); err != nil {
		t.Fatal(err)
	}
	files, err := project.Select(t.Context(), root, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &startup{Launcher: &Launcher{Root: root}, run: &Run{}, files: files}
	for room, want := range map[int64]string{
		0:   "[logs], later [data]",
		50:  "[.gitignore logs logs/old data data/rows@], later []",
		500: "[.gitignore logs logs/old data data/rows], later []",
	} {
		c := s.layOut(room)
		var names []string
		for _, f := range c.files {
			if f.Link != "" {
				f.Path += "@"
			}
			names = append(names, f.Path)
		}
		if got := fmt.Sprintf("%s, later %s", names, c.folders); got != want {
			t.Errorf("with room for %d bytes: got %s, want %s", room, got, want)
		}
	}
}
