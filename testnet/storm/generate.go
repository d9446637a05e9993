package storm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// faultPeriod is the nominal length of the fault phase. Run adds the recovery phase.
const faultPeriod = 20 * time.Second

// Draw generates the manifest of a seed: 1 to 24 peers, a recipe with compatible options, and faults. All faults are
// temporary except leave and finish.
func Draw(root uint64) *testnet.Manifest {
	d := generator{Rand: seed.Stream(root, "storm")}
	m := testnet.DefaultManifest()
	m.Version, m.Name = testnet.ManifestVersion, "storm-"+strconv.FormatUint(root, 10)
	m.Seed, m.Output.Keep, m.Output.Events = root, "none", "none"
	m.Train.Stop.Time = settings.Duration(faultPeriod)
	m.Train.Task.Model, m.Train.Task.Batch = "softmax", 1
	d.peers(m)
	graph := d.recipe(m, d.topology(m))
	for range d.IntN(13) {
		m.Schedule = append(m.Schedule, d.fault(m.Peers.Count))
	}
	if d.chance(0.2) {
		d.attack(m, graph)
	}
	generator{seed.Stream(root, "storm", "lifecycle")}.lifecycle(m)
	return m
}

// Load validates a manifest by writing and reading it, and returns its first plan.
func Load(m *testnet.Manifest) (*testnet.Plan, error) {
	text, err := Text(m)
	if err != nil {
		return nil, err
	}
	l, err := testnet.Load(settings.Sources{Files: []settings.File{{Name: m.Name + ".yaml", Text: text}}})
	if err != nil {
		return nil, err
	}
	plans, err := l.Plans()
	if err != nil {
		return nil, err
	}
	return plans[0], nil
}

// Text returns the manifest as YAML.
func Text(m *testnet.Manifest) ([]byte, error) {
	var text bytes.Buffer
	err := settings.Write(&text, m, testnet.DefaultManifest())
	return text.Bytes(), err
}

// generator makes the random choices of a manifest.
type generator struct{ *rand.Rand }

func (d generator) chance(of float64) bool { return d.Float64() < of }

func pick[T any](d generator, of ...T) T { return of[d.IntN(len(of))] }

// duration draws a log-uniform duration.
func (d generator) duration(low, high time.Duration) settings.Duration {
	x := float64(low) * vec.Exp(d.Float64()*vec.Log(float64(high)/float64(low)))
	return settings.Duration(time.Duration(x).Round(time.Millisecond))
}

// peers draws the number of peers, their speeds and their links. Larger networks get longer steps, so that all seeds
// cost about the same.
func (d generator) peers(m *testnet.Manifest) {
	m.Peers.Count = 1 + d.IntN(24)
	least := 10 * time.Millisecond * time.Duration(1+m.Peers.Count/3)
	base := &m.Peers.Defaults
	base.Compute = settings.Compute{Step: settings.Span{Duration: d.duration(least, 10*least)}}
	switch d.IntN(4) {
	case 0:
		base.Compute.Jitter = 0.2
	case 1:
		base.Compute.Law = "exponential"
	case 2:
		base.Compute.Law, base.Compute.Probability, base.Compute.Times = "occasional", 0.1, 10
	}
	base.Link = d.link()
	for i := range d.IntN(3) {
		m.Peers.Groups = append(m.Peers.Groups, testnet.Group{
			Name: fmt.Sprintf("slow%d", i), Select: d.some(m.Peers.Count),
			Peer: testnet.Peer{Compute: settings.Compute{Step: settings.Span{Factor: pick(d, 1.5, 3, 10)}}},
		})
	}
}

// link draws a link. Half of all links have only latency.
func (d generator) link() settings.Link {
	l := settings.Link{Latency: d.duration(time.Millisecond, 100*time.Millisecond)}
	if d.chance(0.5) {
		return l
	}
	l.Jitter = l.Latency / 2
	l.Loss = pick[settings.Percent](d, 0, 0.01, 0.1, 0.3)
	l.Up = pick[settings.Rate](d, 0, 100e3, 1e6)
	l.Down = pick[settings.Rate](d, 0, 0, 100e3, 1e6)
	return l
}

// some selects a few peers.
func (d generator) some(count int) testnet.Selector {
	return selector(d.Perm(count)[:1+d.IntN(1+count/4)])
}

// selector returns a selector for the given peers.
func selector(chosen []int) testnet.Selector {
	slices.Sort(chosen)
	names := make([]string, len(chosen))
	for i, peer := range chosen {
		names[i] = strconv.Itoa(peer)
	}
	return testnet.Selector(strings.Join(names, ", "))
}

// topology draws a graph that exists for the number of peers.
func (d generator) topology(m *testnet.Manifest) *topology.Graph {
	for {
		kinds := slices.DeleteFunc(topology.Kinds(), func(kind string) bool { return kind == "auto" }) // one of the others
		m.Topology = settings.Topology{Graph: settings.GraphKind(pick(d, kinds...)), Seed: m.Seed}
		if graph, err := m.Topology.Build(m.Peers.Count, settings.Schedule{}); err == nil {
			return graph
		}
	}
}

// recipe draws a recipe, then options until they are compatible. It returns the graph, which the recipe may replace.
func (d generator) recipe(m *testnet.Manifest, graph *topology.Graph) *topology.Graph {
	recipe := pick(d, consensus.Recipes()...)
	plain := m.Train
	plain.Recipe = settings.Recipe(recipe.Name)
	if plain.Options().Coded() {
		m.Topology.Graph = "full"
		graph, _ = m.Topology.Build(m.Peers.Count, settings.Schedule{}) // it exists for any number of peers
	}
	for {
		m.Train = plain
		for _, option := range recipe.Options {
			if set, ok := options[option.Name]; ok && d.chance(0.2) {
				set(d, &m.Train)
			}
		}
		g := graph
		if m.Train.Schedule.Kind != "" {
			scheduled, err := m.Topology.Build(m.Peers.Count, m.Train.Schedule)
			if err != nil {
				continue
			}
			g = scheduled
		}
		if _, err := consensus.Compose(m.Train.Options(), g); err == nil {
			return graph
		}
	}
}

// fault draws one schedule entry.
func (d generator) fault(count int) testnet.Perturbation {
	const ms = time.Millisecond
	p := testnet.Perturbation{
		At: settings.Duration(time.Duration(500+d.IntN(18_000)) * ms), Peers: d.some(count),
		Do: pick(d, testnet.Slow, testnet.Pause, testnet.Kill, testnet.Kill, testnet.Partition, testnet.Relink,
			testnet.Join, testnet.Leave),
	}
	length := d.duration(100*ms, 12_000*ms) // both shorter and longer than the failure timeout
	switch p.Do {
	case testnet.Slow:
		p.Compute, p.For = pick[settings.Factor](d, 2, 5, 20), length
	case testnet.Pause:
		p.For = length
	case testnet.Kill:
		p.RestartAfter, p.Fresh = length, d.chance(0.3)
	case testnet.Partition:
		p.Peers, p.Groups, p.For = "", d.sides(count), length
	case testnet.Relink:
		p.Link, p.For = d.link(), length
	}
	return p
}

// lifecycle lets some killed peers restart from an old checkpoint and, in a third of the networks, some peers finish
// early. Half of those return, as after raising train.stop.
func (d generator) lifecycle(m *testnet.Manifest) {
	for i := range m.Schedule {
		if p := &m.Schedule[i]; p.RestartAfter > 0 && !p.Fresh && d.chance(0.5) {
			p.Rewind = 1 + d.IntN(15)
		}
	}
	if !d.chance(1.0 / 3) {
		return
	}
	p := testnet.Perturbation{
		At: d.duration(time.Second, 10*time.Second), Do: testnet.Finish, Peers: d.some(m.Peers.Count),
	}
	if m.Schedule = append(m.Schedule, p); d.chance(0.5) {
		p.At, p.Do = p.At+d.duration(3*time.Second, 10*time.Second), testnet.Restart
		m.Schedule = append(m.Schedule, p)
	}
}

// sides draws one or two groups of a partition. The remaining peers form another.
func (d generator) sides(count int) []testnet.Selector {
	sides := make([][]string, 1+d.IntN(2))
	for peer := range count {
		if side := d.IntN(len(sides) + 1); side < len(sides) {
			sides[side] = append(sides[side], fmt.Sprint(peer))
		}
	}
	var groups []testnet.Selector
	for _, side := range sides {
		if side != nil {
			groups = append(groups, testnet.Selector(strings.Join(side, ", ")))
		}
	}
	if groups == nil {
		return []testnet.Selector{"all"}
	}
	return groups
}
