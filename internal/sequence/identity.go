package sequence

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// An Identity recognises the process of a training when its command starts again. It has only hashes, because arguments
// and variables may be secret.
type Identity struct {
	Arguments string `json:"arguments"`
	Variables string `json:"variables"` // those that the command has set
}

func identify(r request) Identity {
	inherited := os.Environ()
	own := slices.DeleteFunc(slices.Sorted(slices.Values(r.Variables)), func(pair string) bool {
		return slices.Contains(inherited, pair) || strings.HasPrefix(strings.TrimPrefix(pair, "_"), "STARLING_")
	})
	return Identity{Arguments: hash(r.Arguments), Variables: hash(own)}
}

func hash(words []string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", words)))
}

// among returns the index of the first process that is the same, or -1. Variables only decide between equal arguments,
// because libraries set some to random values.
func (id Identity) among(known []Identity) int {
	if at := slices.Index(known, id); at >= 0 {
		return at
	}
	return slices.IndexFunc(known, func(other Identity) bool { return other.Arguments == id.Arguments })
}
