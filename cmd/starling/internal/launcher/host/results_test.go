package host

import (
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"
)

func TestResultsIncludeWhatARestartHasReplaced(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root, copied := t.TempDir(), filepath.Join(place.Dir, copyDir)
	write(t, root, "same", "0", "edited", "0", ".gitignore", "out/", "out/plots/old", "0")
	backdate(t, root, "edited")
	copyFolder(t, c, root)
	if err := os.WriteFile(copied+"/out/plots/best", []byte("1"), 0o600); err != nil {
		t.Fatalf("an ignored folder is missing: %v", err)
	}
	write(t, copied, "edited", "2", "log", "3", "__pycache__/x", "0")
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
