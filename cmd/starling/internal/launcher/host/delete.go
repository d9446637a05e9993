package host

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/internal/disk"
)

// deletePeer deletes the peer's folder, and the cache of layers. With the project's last peer on this host it also
// deletes the environment that the launcher has installed beside it.
func (s *server) deletePeer(ctx context.Context) error {
	entries, _ := os.ReadDir(s.place.Dir) // it may be gone already
	for _, entry := range entries {
		dir := runDir(filepath.Join(s.place.Dir, entry.Name()))
		if !disk.Exists(dir.path(lockFile)) {
			continue
		}
		if dir.kept() {
			return fmt.Errorf("it still takes part in run %s: stop it first", entry.Name())
		}
		dir.cancelBoot(ctx)
	}
	if err := os.RemoveAll(s.place.Dir); err != nil {
		return err
	}
	parent := filepath.Dir(s.place.Dir)
	if err := os.RemoveAll(filepath.Join(parent, layersDir)); err != nil {
		return err
	}
	if rest, _ := os.ReadDir(parent); len(rest) == 1 && rest[0].Name() == VenvDir {
		return os.RemoveAll(parent)
	}
	_ = os.Remove(parent) // it may have other peers
	return nil
}

// VenvDir is the default environment of Client.Install, beside the folders of a project's peers.
const VenvDir = ".venv"

// layersDir is the cache of converted layers, beside the same folders.
const layersDir = ".layers"
