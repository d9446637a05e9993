package gossip

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/internal/disk"
)

// Key is a peer's Ed25519 identity key, with which it authenticates its connections.
type Key struct {
	private crypto.PrivKey
	id      peer.ID
}

// NewKey generates a key from 32 bytes of random.
func NewKey(random io.Reader) (Key, error) {
	private, _, err := crypto.GenerateEd25519Key(random)
	if err != nil {
		return Key{}, fmt.Errorf("make identity: %w", err)
	}
	return keyOf(private)
}

func keyOf(private crypto.PrivKey) (Key, error) {
	id, err := peer.IDFromPrivateKey(private)
	if err != nil {
		return Key{}, fmt.Errorf("derive peer id: %w", err)
	}
	return Key{private: private, id: id}, nil
}

// Peer returns the key's peer ID.
func (k Key) Peer() consensus.Peer { return consensus.Peer(k.id.String()) }

// LoadOrCreateKey reads an identity key from a file. If the file does not exist, it writes a new key there, with
// mode 0600. A file that is damaged or accessible to other users is an error and is never replaced.
func LoadOrCreateKey(path string) (Key, error) {
	content, err := readSecret("identity", path)
	if errors.Is(err, fs.ErrNotExist) {
		return createKey(path)
	}
	if err != nil {
		return Key{}, err
	}
	private, err := crypto.UnmarshalPrivateKey(content)
	if err != nil && charset.Recognised(content) {
		return Key{}, fmt.Errorf("identity %s is damaged: an editor or PowerShell's > has saved this binary file as text; "+
			"copy the original again, or move it away to get a new one", path)
	}
	if err != nil {
		return Key{}, fmt.Errorf("identity %s is damaged: restore it from a backup, or move it away to get a new one: %w",
			path, err)
	}
	if private.Type() != crypto.Ed25519 {
		return Key{}, fmt.Errorf("identity %s is a %s key: only Ed25519 is used", path, private.Type())
	}
	return keyOf(private)
}

func createKey(path string) (Key, error) {
	key, err := NewKey(rand.Reader)
	if err != nil {
		return Key{}, err
	}
	content, err := crypto.MarshalPrivateKey(key.private)
	if err != nil {
		return Key{}, fmt.Errorf("encode identity: %w", err)
	}
	return key, writeNew("identity", path, content)
}

// readSecret reads a file that must be accessible only to its owner, if its file system can enforce that.
func readSecret(what, path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, disk.HintExtension(path, err))
	}
	if info.IsDir() {
		return nil, fmt.Errorf("%s %s is a folder: name a file", what, path)
	}
	if disk.Exposed(info) && !disk.CannotProtect(path) {
		return nil, fmt.Errorf("%s %s can be read by others (mode %04o): chmod 600 %s", what, path, info.Mode().Perm(), path)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, err)
	}
	return content, nil
}

// writeNew creates a file exclusively, so that agents that start together cannot overwrite each other's key.
func writeNew(what, path string, content []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("create %s: %w", what, err)
	}
	_, err = file.Write(content)
	err = errors.Join(err, disk.Sync(file), file.Close())
	if err != nil {
		return errors.Join(fmt.Errorf("write %s %s: %w", what, path, err), os.Remove(path))
	}
	return nil
}
