package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/checkpoint"
)

// identity holds the peer's credentials.
type identity struct {
	key      gossip.Key
	keyLock  *os.File
	runKeyID string // fingerprint of the run key, if any
}

// openIdentity loads or creates the key and locks its file. Two agents with one identity would keep replacing each
// other's links.
func (n *Node) openIdentity() (err error) {
	path := string(n.config.Identity.KeyFile)
	if n.key, err = gossip.LoadOrCreateKey(path); err != nil {
		var file *fs.PathError
		if errors.As(err, &file) {
			return err
		}
		return configError{err} // the file exists but holds no key
	}
	if n.keyLock, err = os.Open(path); err != nil {
		return fmt.Errorf("lock identity: %w", err)
	}
	if err := checkpoint.Lock(n.keyLock); errors.Is(err, checkpoint.ErrLocked) {
		return fmt.Errorf("identity %s: %w: give this one its own identity.key_file", path, err)
	}
	return nil // tolerate file systems without locks
}

// closeIdentity unlocks the key file.
func (n *Node) closeIdentity() {
	if n.keyLock != nil {
		_ = checkpoint.Unlock(n.keyLock) // nothing was written
	}
}
