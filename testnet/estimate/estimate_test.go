package estimate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train/pace"
)

// small is a manifest of ring-8 with equal peers.
const small = `version: 1
name: small
peers:
  count: 8
  defaults: {compute: {step: 100ms}, link: {latency: 2ms, up: 1Mbit/s}}
topology: {graph: ring}
train:
  task: {dataset: digits, model: mlp-48}
  lr: 0.1
  recipe: dpsgd
  stop: {time: 1s}
`

func grown(t *testing.T, set ...string) *Report {
	t.Helper()
	r, err := Grow(loaded(t, small, set...), 16)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// estimateSmall estimates the small manifest at its own size only.
func estimateSmall(t *testing.T, set ...string) Figures {
	t.Helper()
	f, err := Of(planOf(t, small, set...))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func near(t *testing.T, what string, got, want, share float64) {
	t.Helper()
	if !(math.Abs(got-want) <= share*math.Abs(want)+1e-12) {
		t.Errorf("%s: %.6g, want %.6g to within %g", what, got, want, share)
	}
}

func harmonic(n int) (sum float64) {
	for i := 1; i <= n; i++ {
		sum += 1 / float64(i)
	}
	return sum
}

// own is the row with the manifest's own number of peers.
func own(r *Report) Figures { return r.Runs[0].Rows[r.Runs[0].own] }

// A barrier round is as long as the slowest of N blocks (Neglia et al. 2019). The tolerance is two standard errors of
// the 50 rounds that are sampled with 16 peers.
func TestBarrierIsTheSlowestOfAll(t *testing.T) {
	testkit.Numerical(t)
	r := grown(t, "train.recipe=barrier", "peers.defaults.compute.law=exponential", "peers.defaults.link.up=0bit/s",
		"peers.defaults.link.latency=0s")
	for _, f := range r.Runs[0].Rows {
		near(t, fmt.Sprint(f.Peers, " peers"), f.Round, .1*harmonic(f.Peers), .1)
		near(t, fmt.Sprint(f.Peers, " peers, gradients"), f.Gradients, float64(f.Peers)/f.Round, 1e-9)
	}
}

// With constant step times, a round is exactly the block plus the latency.
func TestConstantRoundsAreExact(t *testing.T) {
	t.Parallel()
	f := estimateSmall(t, "peers.defaults.link.up=0bit/s")
	near(t, "round", f.Round, .102, .001)
	near(t, "waiting for links", f.Communication, .002, .01)
	near(t, "waiting for peers", f.Waiting, 0, 0)
	f = estimateSmall(t, "train.recipe=swift", "train.local_steps=3")
	near(t, "round of peers that never wait", f.Round, .3, .001)
	near(t, "gradients", f.Gradients, 80, .001)
}

func TestBottleneckAdvice(t *testing.T) {
	testkit.Study(t)
	rate := estimateSmall(t).breakEvenRate()
	f := estimateSmall(t, fmt.Sprintf("peers.defaults.link.up=%.0fbit/s", rate))
	near(t, "sending", f.Sending, f.Training, .001)

	fast, slow := grown(t, "peers.defaults.link.up=1Gbit/s"), grown(t, "peers.defaults.link.up=0.1Mbit/s")
	if words := fast.Runs[0].Words; len(words) != 1 || !strings.HasPrefix(words[0], "training takes longer") {
		t.Errorf("fast links: %q", words)
	}
	if words := slow.Runs[0].Words; !strings.HasPrefix(words[0], "sending takes longer than training at every size") {
		t.Errorf("slow links: %q", words)
	}
	distant := grown(t, "peers.defaults.link.latency=1s")
	if words := distant.Runs[0].Words; !strings.Contains(words[0], "whatever the uplinks") {
		t.Errorf("distant peers: %q", words)
	}
	dense := grown(t, "topology.graph=full", "peers.defaults.link.up=10Mbit/s")
	if words := dense.Runs[0].Words; !strings.HasPrefix(words[0], "sending takes longer than training from 16 peers on") {
		t.Errorf("a full graph: %q", words)
	}
}

func TestTitleNamesALimitedDownlink(t *testing.T) {
	testkit.Numerical(t)
	title := grown(t, "peers.defaults.link.up=100Mbit/s", "peers.defaults.link.down=1Mbit/s").Runs[0].title()
	if !strings.Contains(title, "uplinks of 100 Mbit/s, downlinks of 1 Mbit/s,") {
		t.Errorf("the title is %q", title)
	}
}

func TestRemediesHaveTheStatedEffect(t *testing.T) {
	testkit.Study(t)
	before := grown(t, "peers.defaults.link.up=0.2Mbit/s")
	words := strings.Join(before.Runs[0].Words, "\n")
	var sending, lean string
	var steps int
	for _, line := range before.Runs[0].Words {
		if _, after, found := strings.Cut(line, "train.codec.kind int8 cuts sending from "); found {
			sending, lean, _ = strings.Cut(after, " to ")
		}
		if _, after, found := strings.Cut(line, "train.local_steps "); found {
			if _, err := fmt.Sscan(after, &steps); err != nil {
				t.Fatal(err)
			}
		}
	}
	if sending != Seconds(own(before).Sending) {
		t.Errorf("sending takes %v: %s", own(before).Sending, words)
	}
	eight := estimateSmall(t, "peers.defaults.link.up=0.2Mbit/s", "train.codec.kind=int8")
	if Seconds(eight.Sending) != lean {
		t.Errorf("with int8 sending takes %s: %s", Seconds(eight.Sending), words)
	}
	longer := estimateSmall(t, "peers.defaults.link.up=0.2Mbit/s", fmt.Sprint("train.local_steps=", steps))
	shorter := estimateSmall(t, "peers.defaults.link.up=0.2Mbit/s", fmt.Sprint("train.local_steps=", steps-1))
	if longer.Sending > longer.Training || shorter.Sending <= shorter.Training {
		t.Errorf("with %d local steps training takes %v, sending %v", steps, longer.Training, longer.Sending)
	}
}

func TestPlansBeyondTheLimitsAreRefused(t *testing.T) {
	testkit.Numerical(t)
	for _, c := range []struct{ set, want string }{
		{"peers.count=1", "peers.count 1: estimates are of 2 to 10000 peers"},
		{"train.local_steps=5000", "a block of 5000 local steps"},
	} {
		l := loaded(t, small, c.set)
		if _, err := Grow(l, 64); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.set, err, c.want)
		}
	}
	if _, err := Grow(loaded(t, small), 1); err == nil || !strings.Contains(err.Error(), "--peers 1: give 2 to 512") {
		t.Error(err)
	}
	unknown := loaded(t, strings.Replace(small, "compute: {step: 100ms}, ", "", 1))
	if _, err := Grow(unknown, 8); err == nil || !strings.Contains(err.Error(), "compute.step is not given") {
		t.Error(err)
	}
	some := grown(t, "sweep={train.local_steps: [5000, 1]}")
	if some.Runs[0].Refused == "" || some.Runs[1].Refused != "" || len(some.Runs[1].Rows) == 0 {
		t.Errorf("want only the first run refused: %+v", some.Runs)
	}
}

func TestAJobHasAnEstimateUnlessItSharesBatches(t *testing.T) {
	testkit.Numerical(t)
	job := []string{"train.goal=sooner", "train.stop.steps=10", "peers.defaults.data=all"}
	if got, want := estimateSmall(t, job...).Round, estimateSmall(t).Round; got != want {
		t.Errorf("a round of a job of 10 steps takes %v s, want %v s as without a total", got, want)
	}
	_, err := Of(planOf(t, small, append(job, "train.recipe=auto", "train.batches=shared")...))
	if err == nil || !strings.Contains(err.Error(), "does not cover shared batches") {
		t.Errorf("error %v, want one about shared batches", err)
	}
}

func TestInvalidSizesAreOmitted(t *testing.T) {
	testkit.Numerical(t)
	r := grown(t, "peers.groups=[{name: slow, select: 6, compute: {step: 4x}}]")
	g := r.Runs[0]
	if len(g.Omitted) != 1 || g.Omitted[0].Peers != 4 || !strings.Contains(g.Omitted[0].Why, "select") {
		t.Errorf("omitted: %+v", g.Omitted)
	}
	if len(g.Rows) != 2 || g.Rows[0].Peers != 8 {
		t.Errorf("rows: %+v", g.Rows)
	}
	var text, object bytes.Buffer
	if err := r.WriteTable(&text); err != nil {
		t.Error(err)
	}
	if !strings.Contains(text.String(), "4 peers are left out: --set: peers.groups") {
		t.Error(text.String())
	}
	var back Report
	if err := r.WriteJSON(&object); err != nil || json.Unmarshal(object.Bytes(), &back) != nil {
		t.Errorf("%v, %s", err, object.String())
	}
	if back.V != Version || back.Runs[0].Rows[1] != g.Rows[1] {
		t.Errorf("read back %+v", back)
	}
}

func TestEveryRecipeHasAnEstimate(t *testing.T) {
	testkit.Numerical(t)
	recipes := consensus.Recipes()
	for i, recipe := range testkit.Scale(recipes[:3], recipes) {
		set := []string{"train.recipe=" + recipe.Name, "peers.defaults.compute.jitter=10%"}
		if recipe.Name == "coded" {
			set = append(set, "topology.graph=full")
		}
		f := estimateSmall(t, set...)
		if !(f.Round > 0 && f.MessageSize > 0 && f.Gradients > 0 && f.Gradients < 81) {
			t.Errorf("%s, 8 peers with steps of 100 ms: %+v", recipe.Name, f)
		}
		if i == 0 && f != estimateSmall(t, set...) {
			t.Errorf("%s: two estimates differ", recipe.Name)
		}
	}
}

func TestMessageSizesMatchTheCodecs(t *testing.T) {
	testkit.Numerical(t)
	for _, kind := range settings.CodecKind("").Choices() {
		plan := planOf(t, small, "train.codec.kind="+kind, "peers.count=2", "topology.graph=full",
			"train.task.model=softmax", "train.task.batch=1", "train.stop.time=30s")
		plan.Stop.Metric = "accuracy" // met at once, which saves the evaluations
		run, err := testnet.Virtual{}.Run(t.Context(), plan)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Of(plan)
		if err != nil {
			t.Fatal(err)
		}
		near(t, kind, f.MessageSize, float64(run.SentBytes)/float64(run.Steps), .08)
	}
}

func TestStragglerThatFinishesNoBlock(t *testing.T) {
	t.Parallel()
	f := estimateSmall(t, "train.recipe=swift", "peers.groups=[{name: slow, select: 0, compute: {step: 5000x}}]")
	near(t, "gradients of the other seven", f.Gradients, 70, .01)
}

func ranked(t *testing.T, change func(*Question)) *Ranking {
	t.Helper()
	q := Question{Peers: 16, Law: pace.Distribution{Step: 40 * time.Millisecond}, Params: 3610, Seed: 1}
	if change != nil {
		change(&q)
	}
	r, err := Suggest(q)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// With ideal links and constant steps the full graph is best; with slow uplinks it is not.
func TestSuggestWeighsMixingAgainstThroughput(t *testing.T) {
	testkit.Study(t)
	free := ranked(t, nil)
	if best := free.Graphs[0]; best.Graph != "full" || math.Abs(best.Score-1) > 1e-6 {
		t.Errorf("free links: %+v", best)
	}
	slow := ranked(t, func(q *Question) { q.Up, q.Law.Kind, q.Peers = 1e5, "exponential", 32 })
	if best := slow.Graphs[0]; best.Degree >= 16 {
		t.Errorf("slow links: %+v", best)
	}
	for _, r := range []*Ranking{free, slow} {
		for i, c := range r.Graphs {
			near(t, c.Command, c.Score, c.Gap*c.Throughput, 1e-9)
			if i > 0 && c.Score > r.Graphs[i-1].Score*(1+tie) {
				t.Errorf("%s is better than what is before it", c.Command)
			}
		}
	}
}

func TestSuggestLimitsTheDegree(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	few := ranked(t, func(q *Question) { q.DegreeMax = 3 })
	for _, c := range few.Graphs {
		if c.Degree > 3 {
			t.Errorf("at most 3 neighbours: %+v", c)
		}
	}
}

func TestSuggestRefuses(t *testing.T) {
	t.Parallel()
	law := pace.Distribution{Step: 40 * time.Millisecond}
	for _, c := range []struct {
		q    Question
		want string
	}{
		{Question{Peers: 1, Law: law, Params: 1}, "1 peers: a network to suggest graphs for has 2 to 256"},
		{Question{Peers: 9, DegreeMax: 1, Law: law, Params: 1}, "a degree of at most 1"},
		{Question{Peers: 9, Law: law, Params: 1, LocalSteps: 5000}, "a block of 5000 local steps"},
		{Question{Peers: 9, Params: 1}, "step"},
	} {
		if _, err := Suggest(c.q); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.q, err, c.want)
		}
	}
}

func TestRunThatSetsPeerCountHasOneRow(t *testing.T) {
	testkit.Study(t)
	for extra, want := range map[string]string{
		"sweep: {peers.count: [4, 6, 8]}":                      "[[4] [6] [8]]",
		"cases: [{name: a, set: {peers.count: 4}}, {name: b}]": "[[4] [4 8 16]]",
		"cases: [{name: a}, {name: b, set: {peers.count: 8}}]": "[[4 8 16] [8]]",
	} {
		r, err := Grow(loaded(t, small+extra), 16)
		if err != nil {
			t.Fatal(err)
		}
		peers := make([][]int, len(r.Runs))
		for i, g := range r.Runs {
			for _, row := range g.Rows {
				peers[i] = append(peers[i], row.Peers)
			}
		}
		if got := fmt.Sprint(peers); got != want {
			t.Errorf("%s: rows for %s peers, want %s", extra, got, want)
		}
	}
}

// Simulating every copy of the barrier's floods would exceed the limit of work.
func TestBarrierOnALargeCompleteGraph(t *testing.T) {
	testkit.Study(t)
	f := estimateSmall(t, "train.recipe=barrier", "topology.graph=full", "peers.count=128",
		"peers.defaults.link.up=1000Gbit/s")
	near(t, "round", f.Round, 0.102, 0.01)
}
