package local

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/pace"
)

// saveEvery is the checkpoint interval if the schedule restarts peers. Otherwise peers save only at the end.
const saveEvery = time.Second

// agentConfig returns the configuration of the peer at a vertex.
func (d *deployment) agentConfig(vertex int) *node.Config {
	plan, member := d.plan, &d.plan.Members[vertex]
	c := node.DefaultConfig()
	c.Version, c.Run, c.Name = node.ConfigVersion, plan.Name, plan.PeerName(vertex)
	c.Identity.KeyFile = d.path(vertex, keyFile)
	c.Network.Listen = []string{loopback(d.ports[vertex])}
	c.Network.Discovery.MDNS = false
	for _, v := range plan.Graph.Neighbours(vertex) {
		port := d.ports[v]
		if d.delays != nil {
			port, c.Network.Announce = d.delays.ports[[2]int{vertex, v}], []string{loopback(d.delays.decoy)}
		}
		c.Network.Peers = append(c.Network.Peers, fmt.Sprintf("%s/p2p/%s", loopback(port), d.ids[v]))
	}
	c.Network.UploadLimit, c.Network.DownloadLimit = member.Link.Up, member.Link.Down
	c.Topology = d.topology()
	c.Train.Train, c.Train.Seed, c.Train.EvalEvery = plan.Train, plan.Seed, 0
	c.Train.Stop = d.agentStop()
	c.Train.Task.Path, c.Train.Task.ScaleBy = absolute(c.Train.Task.Path), absolute(c.Train.Task.ScaleBy)
	c.Data.Index = vertex
	for _, m := range plan.Members {
		c.Data.Partitions = append(c.Data.Partitions, partition(m.Data))
	}
	c.Worker.Compute = compute(member.Compute)
	c.Checkpoint.Dir, c.Checkpoint.Every = d.path(vertex, checkpointDir), settings.Duration(time.Hour)
	if d.restarts() {
		c.Checkpoint.Every = settings.Duration(saveEvery)
	}
	c.Observe.HTTP = fmt.Sprintf("127.0.0.1:%d", d.httpPorts[vertex])
	c.Observe.Events.File, c.Observe.Events.Level = d.path(vertex, eventsFile), levelName(plan.Events)
	c.Testnet = &node.Testnet{StartAt: d.start.Format(time.RFC3339Nano), Control: true}
	if plan.Script != nil {
		d.configureScript(c, vertex)
	}
	return c
}

// agentStop returns the limits at which the agents end the run themselves. Without any, the supervisor ends it.
func (d *deployment) agentStop() settings.Stop {
	plan := d.plan
	if !plan.Finishes {
		return settings.Stop{}
	}
	steps := plan.Train.Stop.Steps
	mayShare := plan.Options.Batches.MayShare() && plan.Members[0].Data.Kind == "all"
	if mayShare && steps > 0 { // agents with a time limit take whole batches
		return settings.Stop{Steps: steps}
	}
	return settings.Stop{Steps: steps, Time: settings.Duration(plan.Stop.Time)}
}

// configureScript adapts a configuration to a peer that trains a script. Scripts initialise their models
// independently, so all peers start from the model of the first.
func (d *deployment) configureScript(c *node.Config, vertex int) {
	script := d.plan.Script
	c.Worker.Kind, c.Worker.Socket = "attach", settings.Path(d.socket(vertex))
	c.Data.Samples, c.Data.Batch = script.Samples, script.Batch
	c.Train.Initial = settings.Path(filepath.Join(d.private, initialFile))
	if d.start.IsZero() {
		c.Testnet.StartAt, c.Testnet.StartFile = "", d.path(vertex, startFile)
		c.Testnet.WriteInitial = vertex == slices.Index(d.plan.Late(), false)
	}
}

// path returns the absolute path of a peer's file.
func (d *deployment) path(vertex int, name string) settings.Path {
	return absolute(settings.Path(filepath.Join(d.folder(vertex), name)))
}

// absolute makes a path independent of the folder in which an agent's configuration is stored.
func absolute(path settings.Path) settings.Path {
	if abs, err := filepath.Abs(string(path)); err == nil && path != "" {
		return settings.Path(abs)
	}
	return path
}

func loopback(port int) string { return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port) }

// topology returns the plan's graph as an edge list over the peers' identities.
func (d *deployment) topology() node.Topology {
	t := node.Topology{
		Topology: settings.Topology{Graph: "edges"}, ForgetAfter: node.DefaultConfig().Topology.ForgetAfter,
	}
	for _, e := range d.plan.Graph.Edges() {
		t.Edges = append(t.Edges, []float64{float64(e.U), float64(e.V), e.Weight})
	}
	slow := d.plan.Slow()
	for v, id := range d.ids {
		t.Members = append(t.Members, string(id))
		if slow[v] {
			t.Slow = append(t.Slow, string(id))
		}
	}
	return t
}

// partition converts a data partition to its configuration form.
func partition(p data.Partition) settings.Partition {
	written := settings.Partition{Partition: settings.PartitionKind(p.Kind), Alpha: p.Alpha, Pieces: p.Pieces}
	for _, class := range p.OnlyClasses {
		written.OnlyClasses = append(written.OnlyClasses, settings.Word(class))
	}
	return written
}

// compute converts a step time distribution to its configuration form, folding the factor into the step.
func compute(d pace.Distribution) settings.Compute {
	step := d.Step
	if d.Factor > 0 {
		step = time.Duration(float64(d.Step) * d.Factor)
	}
	c := settings.Compute{
		Step: settings.Span{Duration: settings.Duration(step)}, Law: settings.Law(d.Kind),
		Jitter: settings.Percent(d.Jitter), Fixed: settings.Factor(d.Fixed), Tail: settings.Factor(d.Tail),
		Probability: settings.Percent(d.Probability), Times: settings.Factor(d.Times),
	}
	for _, q := range d.Trace {
		c.Trace = append(c.Trace, []float64{q.At, q.Value})
	}
	return c
}

func levelName(level observe.Level) string {
	return map[observe.Level]string{observe.Always: "always", observe.Windows: "window", observe.Steps: "step"}[level]
}
