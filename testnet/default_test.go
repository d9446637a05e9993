package testnet_test

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
)

var (
	firstMesh = flag.Uint64("mesh.first", 1, "seed of the first random mesh")
	meshes    = flag.Uint64("mesh.count", 9, "number of random meshes")
)

// randomMesh is a network with random speeds, graph, data split and learning rate.
type randomMesh struct {
	seed     uint64
	slowness []float64 // by peer; peer 0 is the slowest, and the fastest has 1
	graph    string
	data     string // iid, dirichlet, or exclusive: peer 0 alone has the digit 7
	lr       float64
}

func drawMesh(s uint64) randomMesh {
	r := seed.Stream(s, "mesh")
	m := randomMesh{
		seed: s, slowness: []float64{1}, graph: "full",
		data: []string{"iid", "dirichlet", "exclusive"}[s%3], lr: float64(4+r.IntN(5)) / 10,
	}
	for range 1 + r.IntN(7) {
		m.slowness = append(m.slowness, []float64{1, 1, 1.5, 2, 3, 5, 8}[r.IntN(7)])
	}
	slices.Sort(m.slowness)
	slices.Reverse(m.slowness)
	rest := m.slowness[1:]
	r.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	if len(m.slowness) > 3 {
		m.graph = []string{"full", "ring", "star", "exponential"}[r.IntN(4)]
	}
	return m
}

func (m randomMesh) manifest() string {
	groups, partition := make([]string, len(m.slowness)), "iid"
	for i, factor := range m.slowness {
		owns := ""
		if i == 0 && m.data == "exclusive" {
			owns = ", data: {only_classes: [7]}"
		}
		groups[i] = fmt.Sprintf("{name: g%d, select: %d, compute: {step: %gx}%s}", i, i, factor, owns)
	}
	if m.data == "dirichlet" {
		partition = "dirichlet, alpha: 0.2"
	}
	return fmt.Sprintf(`version: 1
name: random
seed: %d
seeds: 5
peers: {count: %d, defaults: {compute: {step: 20ms, jitter: 10%%}, data: {partition: %s}}, groups: [%s]}
topology: {graph: %s}
train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: %g
  stop: {time: 30s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true
output: {events: none, keep: none}
`, 100*m.seed, len(groups), partition, strings.Join(groups, ", "), m.graph, m.lr)
}

// mean returns the mean of a metric over the mesh's seeds.
func (m randomMesh) mean(t *testing.T, metric string, set ...string) float64 {
	t.Helper()
	s, _ := run(t, mustLoad(t, m.manifest(), set...))
	sum := 0.0
	for _, r := range s.Runs {
		value, ok := r.Metric(metric)
		if !ok || r.Suspects > 0 {
			t.Fatalf("%+v: metric %s present: %t, suspects among honest peers: %d", m, metric, ok, r.Suspects)
		}
		sum += value
	}
	return sum / float64(len(s.Runs))
}

// timeLimits returns the times to the target that the default must not exceed, by name.
func (m randomMesh) timeLimits(t *testing.T) map[string]float64 {
	t.Helper()
	timeOf := func(set ...string) float64 {
		return m.mean(t, "time_to_target_s", append(set, "train.recipe=dpsgd")...)
	}
	if m.data != "iid" {
		return map[string]float64{"dpsgd": timeOf()}
	}
	speed := 0.0
	for _, factor := range m.slowness {
		speed += 1 / factor
	}
	// On a sparse graph the fastest peer's progress reaches some peers only through slow ones.
	slack := 1.05
	if m.graph != "full" {
		slack = 1.2
	}
	return map[string]float64{
		"1.05 x dpsgd":                     1.05 * timeOf(),
		"the bound from the fastest alone": slack * timeOf("peers.groups=[]", "peers.count=1", "topology.graph=full"),
		"1.25 x the capacity limit":        1.25 * timeOf("peers.groups=[]") * float64(len(m.slowness)) / speed,
	}
}

func TestTheDefaultIsNeverTheSlowChoice(t *testing.T) {
	testkit.Study(t)
	for i := range *meshes {
		m := drawMesh(*firstMesh + i)
		t.Run(fmt.Sprintf("seed=%d", m.seed), func(t *testing.T) {
			t.Parallel()
			got := m.mean(t, "time_to_target_s")
			fragments, slack := m.mean(t, "time_to_target_s", "train.recipe=trickle"), 1.0
			if m.graph == "star" { // its centre is the slowest peer, which relays only between its steps
				slack = 1.5
			}
			for name, limit := range m.timeLimits(t) {
				if fragments > slack*limit {
					t.Errorf("%+v: trickle takes %.2f s to the target, and %s is %.2f s", m, fragments, name, limit)
				}
				if got > limit || math.IsInf(got, 1) {
					t.Errorf("%+v: %.2f s to the target, and %s is %.2f s", m, got, name, limit)
				}
			}
			if m.data != "exclusive" {
				return
			}
			recall := func(recipe string) float64 {
				return m.mean(t, "recall/7", "until_target=false", "train.stop.time=8s", "train.recipe="+recipe)
			}
			// One of the 34 test images of the digit is 0.03.
			if got, equal := recall("auto"), recall("pulse"); got < equal-0.03 {
				t.Errorf("%+v: recall of the slow peer's class is %.3f, and %.3f with equal weights", m, got, equal)
			}
		})
	}
}

// A peer with a very slow downlink drifts away by training, which is no reason to suspect it. An attacker with a slow
// downlink is still reported.
func TestALaggingLinkMakesNoSuspect(t *testing.T) {
	testkit.Study(t)
	const manifest = `version: 1
name: lagging
seed: 1
peers: {count: 4, defaults: {compute: {step: 20ms, jitter: 10%%}}, groups: [{name: slow, select: 0, %s}]}
topology: {graph: full}
train: {task: {dataset: digits, model: mlp-48, batch: 16}, lr: 0.8, stop: {time: 10s}}
output: {events: none, keep: none}
`
	for group, want := range map[string]int{
		"link: {down: 10kbit}":                     0,
		"link: {down: 400kbit}, attack: noise":     1,
		"link: {down: 400kbit}, attack: sign-flip": 1,
	} {
		s, _ := run(t, mustLoad(t, fmt.Sprintf(manifest, group)))
		if got := s.Runs[0].Suspects; got != want {
			t.Errorf("%s: %d suspects, expected %d", group, got, want)
		}
	}
}
