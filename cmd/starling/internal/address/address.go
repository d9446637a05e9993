// Package address reads the file in which a running agent records the address of its HTTP server.
package address

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/starling-ml/starling/observe"
)

// Record is the content of the file. A killed agent leaves it behind, so Ask compares Peer with the agent that answers.
type Record struct {
	HTTP string `json:"http"`
	Peer string `json:"peer"`
}

// Path returns the path of a record. It is named after the identity key, which one agent at a time can use.
func Path(keyFile string) string { return keyFile + ".address" }

// Read returns the record at path, and whether there is a valid one.
func Read(path string) (r Record, ok bool) {
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &r) != nil || r.HTTP == "" {
		return Record{}, false
	}
	return r, true
}

// Ask fetches the state of the recorded peer. passwordFile may be empty.
func (r Record) Ask(ctx context.Context, passwordFile string) (observe.State, error) {
	state, err := observe.Ask(ctx, r.HTTP, passwordFile)
	if err == nil && state.Peer != r.Peer {
		return observe.State{}, fmt.Errorf("another agent now serves at %s", r.HTTP)
	}
	return state, err
}
