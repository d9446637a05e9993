package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/notice"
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
		if _, ok := errors.AsType[*fs.PathError](err); ok {
			return err
		}
		return configError{err} // the file exists but holds no key
	}
	n.warnOfExposedKeys(path, string(n.config.Access.KeyFile))
	if n.keyLock, err = os.Open(path); err != nil {
		return fmt.Errorf("lock identity: %w", err)
	}
	if err := checkpoint.Lock(n.keyLock); errors.Is(err, checkpoint.ErrLocked) {
		return fmt.Errorf("identity %s: %w: give this one its own identity.key_file", path, err)
	}
	return nil // tolerate file systems without locks
}

// warnOfExposedKeys names the key files that are accepted although their mode gives other users access.
func (n *Node) warnOfExposedKeys(paths ...string) {
	if paths = slices.DeleteFunc(paths, func(path string) bool { return !disk.CannotProtect(path) }); len(paths) > 0 {
		notice.Warning.Sayf(n.options.Say, "storage",
			"the file system has no permissions: other users of this machine can read %s; "+
				"keep keys on another disk to prevent that", strings.Join(paths, " and "))
	}
}

// closeIdentity unlocks the key file.
func (n *Node) closeIdentity() {
	if n.keyLock != nil {
		_ = checkpoint.Unlock(n.keyLock) // nothing was written
	}
}

// RunKeyVariable is the environment variable that may hold the key of a private run. It is not a configuration key, so
// that it is never printed with the configuration.
const RunKeyVariable = "STARLING_RUN_KEY"

// LoadRunKey returns the run key that an agent with these settings uses. It is the zero key for an open run.
func LoadRunKey(a Access) (gossip.RunKey, error) {
	access, err := loadAccess(a)
	return access.Key, err
}

// loadAccess reads the run key from access.key_file or the environment.
func loadAccess(a Access) (gossip.Access, error) {
	access := gossip.Access{}
	for _, id := range a.Allow {
		access.Allow = append(access.Allow, consensus.Peer(id))
	}
	text, set := os.LookupEnv(RunKeyVariable)
	path := string(a.KeyFile)
	var err error
	switch {
	case text != "" && path != "":
		return access, fmt.Errorf("access.key_file is %s and %s is set too: keep one of them", path, RunKeyVariable)
	case text != "":
		if access.Key, err = gossip.ParseRunKey(text); err != nil {
			return access, fmt.Errorf("%s holds %w", RunKeyVariable, err)
		}
	case path != "":
		if access.Key, err = gossip.LoadRunKey(path); errors.Is(err, os.ErrNotExist) {
			return access, fmt.Errorf("access.key_file: %w: copy it from a peer of the run", err)
		}
	case set: // probably by a failed command; do not fall back to an open run
		return access, fmt.Errorf("%s is set and empty: give it the run's key, or unset it for an open run", RunKeyVariable)
	}
	return access, err
}
