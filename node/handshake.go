package node

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/wire"
)

// setting is an optional value in the handshake.
type setting struct {
	name  string
	value any
	given bool
}

// word formats the value of a setting without spaces, which separate settings.
func word(value any) string { return strings.ReplaceAll(fmt.Sprint(value), " ", ",") }

// requiredSettings encodes the settings that must match for the handshake to succeed: those that define a round and
// the graph. The text is part of the wire protocol.
func (n *Node) requiredSettings() string {
	o := n.config.Train.Options()
	if o.Coded() {
		return n.codedSettings()
	} else if o.Fragmented() {
		o.Recipe = wire.RecipeTrickle
	} else if o.Recipe == settings.Weighted {
		o.Recipe = wire.RecipeWeighted
	}
	text := fmt.Sprintf("recipe=%s mix=%s late=%s static=%t graph=%s",
		o.Recipe, o.Mix, o.Late, o.StaticDegrees, graphID(n.config.Topology))
	if n.task != nil {
		text += " " + n.task.Terms()
	}
	for _, p := range []setting{
		{"codec", o.Codec, o.Codec.Kind != ""},
		{"schedule", o.Schedule, o.Schedule.Kind != ""},
		{"sums", o.RunningSums, true},
		{"full_w", o.FullW, true},
		{"share", o.Share, o.Share != ""},
		{"shards", fmt.Sprintf("%d/%d", n.recipeOptions().Shards, n.pool().Samples), o.Share == consensus.ByShards},
	} {
		value := "none"
		if p.given {
			value = word(p.value)
		}
		text += " " + p.name + "=" + value
	}
	if n.weight > 0 {
		text += " " + wire.Balance(string(cmp.Or(n.config.Train.Balance, settings.BySamples)))
	}
	return text
}

// codedSettings is requiredSettings for recipe coded, whose peers must compute the same update from a partition.
func (n *Node) codedSettings() string {
	o := n.recipeOptions()
	text := fmt.Sprintf("recipe=%s graph=%s local_steps=%d", o.Recipe, graphID(n.config.Topology), o.LocalSteps)
	text += fmt.Sprintf(" coding.redundancy=%d coding.clusters=%d coding.static=%t coding.partial=%t coding.coverage=%g",
		o.Coding.Redundancy, o.Coding.Clusters, o.Coding.Static, o.Coding.Partial, o.Coding.Coverage)
	if n.task == nil {
		return text
	}
	s := n.task.Spec
	return text + fmt.Sprintf(" %s rows=%d seed=%d batch=%d lr=%g lr_schedule=%s weight_decay=%g",
		n.task.Terms(), n.samples, n.config.Train.Seed, s.Batch, s.LR, word(s.Schedule), s.WeightDecay)
}

// advisorySettings encodes the settings that may differ between peers, but cause a warning. Only built-in models take
// their learning rate and batch size from the configuration. The settings of a script's model follow; see
// wire.ModelSetting.
func (n *Node) advisorySettings() string {
	t := n.config.Train
	text := fmt.Sprintf("train.local_steps=%d %s%s", max(1, n.recipeOptions().LocalSteps), goalSetting, n.goal())
	text += " " + wire.KeepsLineage
	if n.clocked() {
		text += " " + wire.CarriesPosition
	}
	if n.hub != nil {
		text += " " + sumsSetting
	}
	if n.weight > 0 {
		text += " " + wire.Samples(n.weight)
	}
	if n.model.HalfHash != "" {
		text += " " + wire.HalfHash(n.model.HalfHash, n.model.IsHalf)
	}
	if n.model.PackedHash != "" {
		text += " " + wire.PackedHash(n.model.PackedHash)
	}
	if n.task != nil {
		text += fmt.Sprintf(" train.lr=%g train.task.batch=%d train.task.scale=%s",
			n.task.Spec.LR, t.Task.Batch, n.task.Scaling())
	}
	for _, key := range slices.Sorted(maps.Keys(n.model.Settings)) {
		text += " " + wire.ModelSetting + key + "=" + n.model.Settings[key]
	}
	return text
}

// graphID identifies a topology. With fixed members it hashes the edges, because the path of a graph file may differ
// between machines.
func graphID(t Topology) string {
	h := fnv.New32a()
	if count := len(t.Members); count > 0 {
		if g, err := t.Build(count, settings.Schedule{}); err == nil { // rewire reports the error
			h.Write(fmt.Append(nil, g.Edges(), t.Slow))
		}
		return fmt.Sprintf("%s/%08x", t.Graph, h.Sum32())
	}
	parts := []string{string(t.Graph)}
	if t.Graph == "auto" {
		parts[0] = wire.GraphAuto
	}
	for _, p := range []setting{
		{"degree", t.Degree, t.Degree != 0},
		{"clusters", t.Clusters, t.Clusters != 0},
		{"rewire", t.Rewire, t.Rewire != 0},
		{"seed", t.Seed, t.Seed != 0},
		{"add_edges", t.AddEdges, len(t.AddEdges) > 0},
	} {
		if p.given {
			parts = append(parts, fmt.Sprintf("%s:%v", p.name, p.value))
		}
	}
	return strings.Join(parts, ",")
}
