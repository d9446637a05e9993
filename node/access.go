package node

import (
	"errors"
	"fmt"
	"os"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

// RunKeyVariable is the environment variable that may hold the key of a private run. It is not a configuration key, so
// that it is never printed with the configuration.
const RunKeyVariable = "STARLING_RUN_KEY"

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
