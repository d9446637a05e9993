package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/wire"
)

// Validate applies the checks of Load to a configuration that was built or changed in code. The error has one line
// per problem. Version may be left at zero.
func (c *Config) Validate() error {
	// Ranges and enumerations are checked during decoding, so c takes the same path as a file.
	versioned := *c
	versioned.Version = cmp.Or(c.Version, Version)
	var text bytes.Buffer
	if err := settings.Write(&text, &versioned, Default()); err != nil {
		return err
	}
	_, _, err := Load(settings.Sources{Files: []settings.File{{Text: text.Bytes()}}})
	var problems settings.Problems
	if !errors.As(err, &problems) {
		return err
	}
	var errs []error
	for _, p := range problems { // positions in the generated text would mislead
		errs = append(errs, errors.New(strings.TrimPrefix(p.String(), p.Where()+": ")))
	}
	return errors.Join(errs...)
}

// check reports the problems that the schema tags cannot express.
func (c *Config) check(d *settings.Document) {
	c.checkNetwork(d)
	c.checkAccess(d)
	c.checkTopology(d)
	c.checkData(d)
	c.checkWorker(d)
	if c.Checkpoint.Dir != "" && c.Checkpoint.Every <= 0 {
		d.Problem("checkpoint.every", "must be above 0", "write it as in 1m")
	}
	if c.Identity.KeyFile == "" {
		d.Problem("identity.key_file", "is empty", "name a file; it is created on first start")
	}
	if c.Observe.HTTP != "" {
		d.Check("observe.http", observe.CheckAddress(c.Observe.HTTP, string(c.Observe.PasswordFile)))
	}
	if c.Testnet != nil && c.Testnet.StartAt != "" {
		_, err := time.Parse(time.RFC3339Nano, c.Testnet.StartAt)
		d.Check("testnet.start_at", err)
	}
}

func (c *Config) checkWorker(d *settings.Document) {
	w := c.Worker
	if w.Python.Loss != "" && !w.Python.Attach {
		d.Problem("worker.python.loss", "applies only to an unedited loop", "set worker.python.attach: true")
	}
	w.Compute.Check(d, "worker.compute", settings.Duration(time.Second))
	if w.Compute.Step.Factor != 0 {
		d.Problem("worker.compute.step", "cannot be a multiple in an agent's configuration", "write a time, as in 40ms")
	}
	if !w.Compute.Step.IsZero() && w.Kind != KindBuiltin && c.Testnet == nil {
		d.Problem("worker.compute.step", "training scripts cannot be paced", "leave it out with kind: "+w.Kind)
	}
	if w.Kind == KindExec && len(w.Command) == 0 {
		d.Problem("worker.command", "missing", "write the training script, as in [python3, train.py]")
	}
	if w.Kind != KindExec && len(w.Command) > 0 {
		d.Problem("worker.command", "is not run with kind: "+w.Kind, "set worker.kind: exec")
	}
	if w.Kind != KindBuiltin {
		c.Train.CheckScript(d, "train")
	}
	if w.Kind != KindBuiltin && c.Train.Share != "" && (c.Data.Samples == 0 || c.Data.Batch == 0) {
		d.Problem("data.samples", "missing: train.share divides data whose size only the script knows",
			"set data.samples and data.batch")
	}
}

func (c *Config) checkAccess(d *settings.Document) {
	for i, id := range c.Access.Allow {
		if err := gossip.CheckPeer(id); err != nil {
			d.Problem(fmt.Sprintf("access.allow.%d", i), err.Error(), "an agent prints its id in its first line")
		}
	}
	if len(c.Access.Allow) == 0 {
		return
	}
	allowed := slices.Sorted(slices.Values(c.Access.Allow))
	for i, id := range c.Topology.Members {
		if _, ok := slices.BinarySearch(allowed, id); !ok {
			d.Problem(fmt.Sprintf("topology.members.%d", i), "is not in access.allow",
				"add it there: members must be allowed to connect")
		}
	}
}

func (c *Config) checkNetwork(d *settings.Document) {
	if c.Run == "" {
		d.Problem("run", "is empty", "all peers that train together share this name")
	}
	d.Check("run", checkName(c.Run))
	d.Check("name", checkName(c.Name))
	if dead := c.Network.DeadAfter; dead > 0 && dead < minDeadAfter {
		d.Problem("network.dead_after", fmt.Sprintf("%s is shorter than %s", dead, minDeadAfter),
			"busy peers would be considered failed")
	}
	checkBandwidth(d, "network.upload_limit", c.Network.UploadLimit)
	checkBandwidth(d, "network.upload", c.Network.Upload)
	checkBandwidth(d, "network.download_limit", c.Network.DownloadLimit)
	checkBandwidth(d, "network.relay_limit", c.Network.RelayLimit)
	if len(c.Network.Listen) == 0 && len(c.Network.Peers) == 0 && !c.Network.Discovery.MDNS {
		d.Problem("network", "no listen address, bootstrap peer or discovery", "set listen or peers")
	}
	d.Check("network.listen", gossip.Config{Listen: c.Network.Listen}.CheckAddresses())
	d.Check("network.announce", gossip.Config{Announce: c.Network.Announce}.CheckAddresses())
	d.Check("network.peers", gossip.Config{Peers: c.Network.Peers}.CheckAddresses())
}

func checkBandwidth(d *settings.Document, path string, limit settings.Rate) {
	if limit != 0 && limit < gossip.LeastBandwidth {
		d.Problem(path, fmt.Sprintf("%s is less than %s", limit, settings.Rate(gossip.LeastBandwidth)),
			"raise it, or use 0 for no limit")
	}
}

// minDeadAfter leaves time for several heartbeats.
const minDeadAfter = settings.Duration(100 * time.Millisecond)

// checkName returns an error if name cannot be sent in a handshake.
func checkName(name string) error {
	_, err := wire.Format{}.Append(nil, wire.Member{Name: name})
	if refused, ok := errors.AsType[*wire.Error](err); ok {
		return errors.New(refused.Detail)
	}
	return err
}

// checkTopology builds the graph if the members are fixed. Otherwise the graph must come from a generator, which works
// for any number of members.
func (c *Config) checkTopology(d *settings.Document) {
	if n := len(c.Topology.Members); n > 0 {
		g := c.Topology.Check(d, "topology", n, c.Train.Schedule)
		c.Topology.CheckOrder(d, "topology", g)
		c.Train.Check(d, "train", g)
		return
	}
	switch c.Topology.Graph {
	case "file", "edges":
		d.Problem("topology.members", "missing", fmt.Sprintf(
			"with graph: %s, list the peer ids at its vertices", c.Topology.Graph))
	}
	if c.Train.Options().Coded() && c.Topology.Graph != "full" {
		d.Problem("topology.graph", "under recipe coded, every peer decodes from the results of all others", "write full")
	}
	c.Train.Check(d, "train", nil)
}

func (c *Config) checkData(d *settings.Document) {
	for i, p := range c.Data.Partitions {
		path := fmt.Sprintf("data.partitions.%d", i)
		p.Check(d, path)
		c.Train.CheckPooled(d, "train", path, p)
	}
	if n := len(c.Data.Partitions); n > 0 && c.Data.Index >= n {
		d.Problem("data.index", fmt.Sprintf("%d is not among the %d partitions", c.Data.Index, n),
			fmt.Sprintf("indices are 0 to %d", n-1))
	}
}
