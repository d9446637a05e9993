package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
)

// launchRecord tells starling invite how an agent was started. The agent writes it before it waits for its script to
// load the model or for other sites, when it serves no HTTP yet, and locks the file for as long as it runs.
type launchRecord struct {
	Run      string            `json:"run"`
	RunKey   string            `json:"run_key"` // fingerprint
	Recipe   string            `json:"recipe"`
	Topology string            `json:"topology"`
	Goal     settings.Goal     `json:"goal"`
	MinPeers int               `json:"min_peers"`
	Compress bool              `json:"compress"`
	Batches  consensus.Batches `json:"batches"`
	Script   bool              `json:"script"`
	Entry    []string          `json:"entry"` // where the agent will listen, without its peer ID

	// Shared has the settings and the needs of an invitation, from all of the agent's sources. Released programs
	// neither write nor read it, and rely on the four settings of train above.
	Shared *invitation.Invitation `json:"shared,omitempty"`
}

// state returns the part of the agent's state that an invitation needs.
func (r launchRecord) state() observe.State {
	return observe.State{Run: r.Run, RunKey: r.RunKey, Recipe: r.Recipe, Topology: r.Topology, Entry: r.Entry}
}

func launchPath(c *node.Config) string { return string(c.Identity.KeyFile) + ".launch" }

// recordLaunch writes the record and returns the function that removes it. For a script or a site it first replaces
// TCP port 0 in network.listen with a reserved port. After a failure there is no record, and invite needs the HTTP
// server.
func recordLaunch(c *node.Config) (remove func()) {
	key, err := node.LoadRunKey(c.Access)
	if err != nil || c.Testnet != nil {
		return func() {}
	}
	file, err := os.OpenFile(launchPath(c), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return func() {}
	}
	if errors.Is(checkpoint.Lock(file), checkpoint.ErrLocked) { // the record of another agent
		_ = file.Close()
		return func() {}
	}
	script := c.Worker.Kind != config.KindBuiltin
	var held []io.Closer
	if script || c.IsSite() {
		c.Network.Listen, held = reservePorts(c.Network.Listen)
	}
	record := launchRecord{
		Run: c.Run, RunKey: key.Fingerprint(), Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph),
		Goal: c.Train.Goal, MinPeers: c.Train.MinPeers, Compress: c.Train.Compress, Batches: c.Train.Batches,
		Script: script, Entry: expectedEntry(c),
	}
	record.Shared, err = invitation.New(withInheritedPython(c), script)
	if err == nil && file.Truncate(0) == nil {
		_ = printJSON(file, record) // readers ignore an incomplete record
	}
	return func() {
		for _, conn := range held {
			_ = conn.Close()
		}
		_ = checkpoint.Unlock(file)
		_ = os.Remove(file.Name()) // readers ignore a record that is not locked
	}
}

// expectedEntry returns the addresses at which the agent will be reached once it listens, without its peer ID.
func expectedEntry(c *node.Config) []string {
	if len(c.Network.Announce) > 0 {
		return c.Network.Announce
	}
	return gossip.ExpectedAddrs(c.Network.Listen)
}

// readLaunch returns the record of the running agent, or nil.
func readLaunch(c *node.Config) *launchRecord {
	file, err := os.Open(launchPath(c))
	if err != nil {
		return nil
	}
	defer func() { _ = checkpoint.Unlock(file) }()
	r := &launchRecord{}
	decoder := json.NewDecoder(file)
	decoder.UseNumber() // as Invitation.Settings demands
	if decoder.Decode(r) != nil || !errors.Is(checkpoint.Lock(file), checkpoint.ErrLocked) {
		return nil
	}
	return r
}
