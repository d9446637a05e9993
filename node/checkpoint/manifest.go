// Package checkpoint stores a peer's state so that a crash loses only the work since the last save. It also reads and
// writes model files. Start at [Store.Save] and [Store.Latest].
//
// A checkpoint is a directory ckpt-<steps> with a manifest that lists the size and SHA-256 of each file. It is written
// under a temporary name, synced and renamed, so it is either complete or absent.
package checkpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-ml/starling/train/tensor"
)

const (
	manifestName     = "manifest.json"
	manifestVersion  = 1
	maxManifestBytes = 8 << 20
)

// Manifest describes the owner and the contents of a checkpoint.
type Manifest struct {
	Version int    `json:"version"`
	Run     string `json:"run"`
	Peer    string `json:"peer"`
	// Signature is the hash of the model's tensors: names, shapes, types.
	Signature string `json:"signature"`
	// Terms describes the columns and classes of a built-in model.
	Terms string `json:"terms,omitempty"`
	// Tensors is the layout of a training script's model.
	Tensors []tensor.Spec `json:"tensors,omitempty"`
	// Frozen maps the names of frozen tensors to their hashes.
	Frozen map[string]string `json:"frozen,omitempty"`
	// Identity holds the hashes of a base that is in no file, and the settings of its adapter.
	tensor.Identity
	Recipe string    `json:"recipe"`
	Seed   uint64    `json:"seed"`
	Round  uint64    `json:"round"`
	Steps  uint64    `json:"steps"`
	Saved  time.Time `json:"saved"`
	// Loss is the last held-out loss of a built-in model, or the training loss of any other. It is nil if unknown.
	Loss *float64 `json:"loss,omitempty"`
	// Shared marks the model as it was when the peer's last neighbour finished. The newest such checkpoint is kept.
	Shared bool `json:"shared,omitempty"`
	// Moved marks a checkpoint that starling run has given to a new peer, in place of the peers that it lists.
	Moved bool `json:"moved,omitempty"`
	// Files describes the other files of the checkpoint. Save sets it.
	Files map[string]FileInfo `json:"files"`
}

// FileInfo is the expected size and hash of a file.
type FileInfo struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

func readManifest(dir string) (Manifest, error) {
	path := filepath.Join(dir, manifestName)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, missing := os.Stat(dir); missing != nil {
			return Manifest{}, fmt.Errorf("its directory is missing: %w", missing)
		}
		return Manifest{}, errors.New("it has no manifest.json")
	}
	if err != nil {
		return Manifest{}, err
	}
	if !info.Mode().IsRegular() {
		return Manifest{}, errors.New("its manifest.json is not a regular file")
	}
	if info.Size() > maxManifestBytes {
		return Manifest{}, fmt.Errorf("its manifest.json of %d bytes is larger than %d", info.Size(), maxManifestBytes)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return Manifest{}, err
	}
	var m Manifest
	if err := json.Unmarshal(text, &m); err != nil {
		return Manifest{}, fmt.Errorf("its manifest.json does not parse: %w", err)
	}
	if m.Version != manifestVersion {
		return Manifest{}, fmt.Errorf("its format is version %d; this binary reads version %d: upgrade",
			m.Version, manifestVersion)
	}
	if len(m.Files) == 0 {
		return Manifest{}, errors.New("its manifest.json names no files")
	}
	for name := range m.Files {
		if name != filepath.Base(name) || strings.HasPrefix(name, ".") || name == manifestName {
			return Manifest{}, fmt.Errorf("its manifest.json names the file %q", name)
		}
	}
	return m, nil
}
