package local

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/testnet"
)

// control is a request to the control endpoint of a peer process.
type control struct{ path, key, value string }

// controls holds the latest request for each path.
type controls []control

// controlOf returns the request that applies an action. Its path is empty if the action needs none.
func controlOf(a testnet.Action) control {
	switch a.Do {
	case testnet.Slow:
		return control{node.ComputePath, "factor", fmt.Sprint(a.Factor)}
	case testnet.Attack:
		return control{node.AttackPath, "kind", string(a.Kind)}
	default:
		return control{}
	}
}

// with returns a copy in which latest replaces any request with the same path.
func (o controls) with(latest control) controls {
	kept := slices.DeleteFunc(slices.Clone(o), func(old control) bool { return old.path == latest.path })
	return append(kept, latest)
}
