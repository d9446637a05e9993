package estimate

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/train/pace"
)

// Question asks which graph suits a network of equal peers.
type Question struct {
	Peers     int
	DegreeMax int // most neighbours of a peer; 0: any number
	// Recipe is the name of a recipe. The default is dpsgd.
	Recipe     string
	LocalSteps int // of a block; 0: the recipe's default
	Law        pace.Distribution
	Params     int     // of the model
	Up         float64 // bits per second of each uplink; 0: no limit
	Latency    float64 // seconds
	Seed       uint64  // of the random graphs
}

// Ranking lists graphs, best first.
type Ranking struct {
	V      int         `json:"v"`
	Recipe string      `json:"recipe"`
	Law    string      `json:"law"`
	Graphs []Candidate `json:"graphs"`
	Words  string      `json:"words"` // explains the first graph's rank
}

// Candidate is a graph with its score.
type Candidate struct {
	Graph  string `json:"graph"`
	Degree int    `json:"degree"`
	// Command is the command line that generates the graph.
	Command string `json:"command"`
	// Gap is the spectral gap of the Metropolis weights: the fraction by which a round reduces the consensus distance.
	Gap float64 `json:"spectral_gap"`
	// Throughput is the rate of local steps relative to peers that never wait.
	Throughput float64 `json:"throughput"`
	// Score is Gap * Throughput.
	Score float64 `json:"score"`
	Round float64 `json:"round_s"`

	edges int
}

// Suggest ranks regular graphs by how fast peers reach consensus: spectral gap times throughput.
func Suggest(q Question) (*Ranking, error) {
	if q.Peers < 2 || q.Peers > maxRankedPeers {
		return nil, fmt.Errorf("%d peers: a network to suggest graphs for has 2 to %d", q.Peers, maxRankedPeers)
	}
	if q.DegreeMax < 0 || q.DegreeMax == 1 && q.Peers > 2 {
		return nil, fmt.Errorf("a degree of at most %d: connected graphs of %d peers need 2 or more",
			q.DegreeMax, q.Peers)
	}
	if err := q.Law.Validate(); err != nil {
		return nil, err
	}
	r := &Ranking{V: Version, Recipe: cmp.Or(q.Recipe, "dpsgd"), Law: cmp.Or(q.Law.Kind, "constant")}
	specs, graphs := q.graphs()
	candidates, errs := make([]Candidate, len(specs)), make([]error, len(specs))
	var workers sync.WaitGroup
	slots := make(chan struct{}, min(runtime.GOMAXPROCS(0), maxWorkers))
	for i := range specs {
		slots <- struct{}{}
		workers.Go(func() {
			candidates[i], errs[i] = q.score(specs[i], graphs[i])
			<-slots
		})
	}
	workers.Wait()
	var skipped []string
	for i, c := range candidates {
		if errs[i] == nil {
			r.Graphs = append(r.Graphs, c)
		} else if errors.Is(errs[i], errTooLarge) {
			skipped = append(skipped, fmt.Sprintf("%s of degree %d", c.Graph, c.Degree))
		}
	}
	if len(r.Graphs) == 0 {
		return nil, cmp.Or(cmp.Or(errs...), errors.New("no graph has so few neighbours; raise --degree-max"))
	}
	slices.SortStableFunc(r.Graphs, func(a, b Candidate) int {
		if d := b.Score - a.Score; d > tie*a.Score || d < -tie*a.Score {
			return cmp.Compare(b.Score, a.Score)
		}
		return cmp.Compare(a.edges, b.edges)
	})
	r.Words = r.explain()
	if skipped != nil {
		r.Words += "; too many messages to simulate, and not ranked: " + strings.Join(skipped, ", ")
	}
	return r, nil
}

// graphs generates the distinct regular graphs within the degree limit.
func (q Question) graphs() (specs []topology.Spec, graphs []*topology.Graph) {
	for _, spec := range q.specs() {
		g, err := topology.Generate(spec)
		if err != nil { // for example, a torus of a prime number of peers
			continue
		}
		same := func(h *topology.Graph) bool { return h.Degree(0) == g.Degree(0) && slices.Equal(h.Edges(), g.Edges()) }
		if regular(g) && (q.DegreeMax == 0 || g.Degree(0) <= q.DegreeMax) && !slices.ContainsFunc(graphs, same) {
			specs, graphs = append(specs, spec), append(graphs, g)
		}
	}
	return specs, graphs
}

// maxWorkers bounds the memory of concurrent dry runs.
const maxWorkers = 4

// maxRankedPeers is the largest network for which Suggest ranks graphs.
const maxRankedPeers = 256

// tie is the relative difference below which two scores are equal. Rounding differs between machines.
const tie = 1e-9

// specs lists the graphs to rank, simplest first, so that a duplicate gets the simpler name.
func (q Question) specs() []topology.Spec {
	one := func(kind string, degree int) topology.Spec {
		return topology.Spec{Graph: kind, N: q.Peers, Degree: degree, Seed: q.Seed}
	}
	all := []topology.Spec{one("full", 0), one("ring", 0), one("torus", 0), one("exponential", 0)}
	for degree := 3; degree < q.Peers-1; degree = nextDegree(degree) {
		if degree%2 == 0 {
			all = append(all, one("circulant", degree))
		}
		all = append(all, one("random-regular", degree))
	}
	return all
}

// nextDegree steps through 3, 4, 6, 8, 12, 16, 24, ...
func nextDegree(degree int) int {
	if degree == 3 || degree&(degree-1) != 0 {
		return degree / 3 * 4
	}
	return degree / 2 * 3
}

func regular(g *topology.Graph) bool {
	for v := range g.N() {
		if g.Degree(v) != g.Degree(0) || g.Degree(v) == 0 {
			return false
		}
	}
	return true
}

// score measures a graph's spectral gap and throughput.
func (q Question) score(spec topology.Spec, g *topology.Graph) (Candidate, error) {
	report := topology.Inspect(g)
	c := Candidate{
		Graph: spec.Graph, Degree: g.Degree(0), Gap: report.SpectralGap, edges: report.Edges,
		Command: hint.Command("topology", "gen", spec.Graph, "-n", fmt.Sprint(spec.N)),
	}
	if spec.Degree > 0 {
		c.Command += fmt.Sprintf(" --degree %d", spec.Degree)
	}
	if spec.Graph == "random-regular" {
		c.Command += fmt.Sprintf(" --seed %d", spec.Seed)
	}
	if !report.SpectrumKnown || !report.Connected {
		return c, fmt.Errorf("graph %s: how fast it mixes is not known", spec.Graph)
	}
	options := consensus.Options{Recipe: cmp.Or(q.Recipe, "dpsgd"), LocalSteps: q.LocalSteps}
	composed, err := consensus.Compose(options, g)
	if err != nil {
		return c, err
	}
	plan := testnet.Plan{Seed: q.Seed, Graph: g, Options: composed.Options}
	link := settings.Link{Up: settings.Rate(q.Up / 8), Latency: settings.Duration(math.Round(q.Latency * 1e9))}
	for i := range q.Peers {
		plan.Members = append(plan.Members, testnet.Member{Name: fmt.Sprintf("%03d", i), Compute: q.Law, Link: link})
	}
	if err := Coverable(&plan); err != nil {
		return c, err
	}
	sum, err := workload{params: q.Params}.simulate(plan)
	if err != nil {
		return c, err
	}
	c.Round, c.Throughput = sum.elapsed/sum.rounds, min(1, sum.steps*q.Law.Mean()/sum.elapsed)
	c.Score = c.Gap * c.Throughput
	return c, nil
}

// explain returns a sentence that says why the first graph ranks first.
func (r *Ranking) explain() string {
	best := r.Graphs[0]
	text := fmt.Sprintf("%s of degree %d wins: a round takes %s off the distance to the mean, and peers do %s of the "+
		"work of peers that never wait", best.Graph, best.Degree, percent(best.Gap), percent(best.Throughput))
	other := r.contrast()
	if other == nil {
		return text
	}
	but := "in"
	if (other.Gap > best.Gap) == (other.Round > best.Round) {
		but = "but in"
	}
	return fmt.Sprintf("%s; %s mixes %.2g times as much a round, %s rounds that take %.2g times as long", text,
		other.Graph, other.Gap/best.Gap, but, other.Round/best.Round)
}

// percent formats a fraction with two digits, and 100 % as "all".
func percent(share float64) string {
	if share > 0.995 {
		return "all"
	}
	return fmt.Sprintf("%.2g %%", 100*share)
}

// contrast returns the graph to compare the best with: the densest, or the sparsest if the densest is best.
func (r *Ranking) contrast() *Candidate {
	var dense, sparse *Candidate
	for i := range r.Graphs {
		c := &r.Graphs[i]
		if dense == nil || c.Degree > dense.Degree {
			dense = c
		}
		if sparse == nil || c.Degree < sparse.Degree {
			sparse = c
		}
	}
	switch {
	case dense.Degree == sparse.Degree:
		return nil
	case dense.Degree == r.Graphs[0].Degree:
		return sparse
	}
	return dense
}
