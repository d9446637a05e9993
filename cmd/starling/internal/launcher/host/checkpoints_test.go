//go:build linux || darwin

package host

import (
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
)

// withCheckpoint returns the client of a peer that has saved a model, and the model's file.
func withCheckpoint(t *testing.T, steps uint64, position int) (*Client, string) {
	t.Helper()
	c, place := connect(t)
	dir := place.runDir().path(CheckpointsDir)
	store, err := checkpoint.Open(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	saved, err := store.Save(checkpoint.Manifest{Steps: steps}, checkpoint.Bytes(checkpoint.ModelFile, []byte("good")),
		checkpoint.Bytes("machine.json", fmt.Appendf(nil, `{"Job": {"position": %d}}`, position)))
	if err != nil {
		t.Fatal(err)
	}
	return c, filepath.Join(dir, saved.Name, checkpoint.ModelFile)
}

func TestOnlyAnIntactAndFurtherCheckpointReplacesAnother(t *testing.T) {
	t.Parallel()
	to, _ := withCheckpoint(t, 50, 100)
	for _, c := range []struct {
		steps    uint64
		position int
		content  string
		want     uint64
	}{{90, 90, "good", 100}, {60, 300, "evil", 100}, {10, 200, "good", 200}} {
		from, model := withCheckpoint(t, c.steps, c.position)
		write(t, "", model, c.content)
		err := from.Checkpoint(func(d Delivery, content io.Reader) error {
			_, err := to.Restore(d, content)
			return err
		})
		if status, _ := to.Status(NoOutput); status.Saved.Position != c.want || (err == nil) != (c.content == "good") {
			t.Errorf("after %+v it has %+v: %v", c, status.Saved, err)
		}
	}
}

func TestASecondPeerTakesUnchangedFilesFromItsSibling(t *testing.T) {
	t.Parallel()
	first, sibling := connect(t)
	second, place := connect(t)
	place.Sibling = sibling.Dir
	if _, err := second.Open(place); err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	write(t, root, "data/x", "1234", "log", "a")
	copyFolder(t, first, root)
	write(t, sibling.Dir, "project/log", "of the script")
	if sent, got := copyFolder(t, second, root), contents(t, second); sent != 1 || got != "data/x=1234 log=a " {
		t.Errorf("sent %d bytes for %s", sent, got)
	}
}
