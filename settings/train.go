package settings

import (
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/vec"
)

// Train configures the task, the optimizer and the recipe.
type Train struct {
	// Task selects the data set and the built-in model.
	Task Task `yaml:"task,omitempty"`
	// Goal is what more peers are used for. With sooner, the run is one job: peers share a clock that counts the steps
	// of the script as written, raise their learning rate by a measured gain, and end together with one model. With
	// better, every peer runs the whole schedule, which reaches a lower loss in the same time. The default is better,
	// and starling init writes sooner.
	Goal Goal `yaml:"goal,omitempty" jsonschema:"enum=sooner,enum=better"`
	// Batches says whether the peers of a run with goal sooner divide each batch. With auto they do so where the
	// model and the links allow it, and otherwise use the gain. With shared they also do so on slow links. The default is
	// whole, which always uses the gain, and starling init writes auto. Give all peers the same value.
	Batches consensus.Batches `yaml:"batches,omitempty" jsonschema:"enum=auto,enum=shared,enum=whole"`
	// Balance says what counts equally in the model, whatever the speed of a peer: samples, or peers. It applies to a
	// table, to partitions, and to a script that declares its samples, and makes recipe auto select weighted for a small
	// model. By default a peer counts as the recipe's speed allows, unless its script declares samples. starling init
	// writes samples. Give all peers the same value.
	Balance Balance `yaml:"balance,omitempty" jsonschema:"enum=samples,enum=peers"`
	// Recipe is the algorithm by which peers wait for and average with their neighbours. The command starling recipes
	// lists them.
	Recipe Recipe `yaml:"recipe,omitempty"`
	// Compress makes recipe auto send fewer bytes. It exchanges fragments from 1 million parameters instead of 4 million,
	// and sends smaller models in int8 on fast links too. It has no effect with another recipe, or if codec.kind is set.
	// The default is false, and starling init writes true. Give all peers the same value.
	Compress bool `yaml:"compress,omitempty"`
	// LocalSteps is the number of local steps per block, after which a peer publishes its estimate. The default
	// depends on the recipe.
	LocalSteps int `yaml:"local_steps,omitempty" jsonschema:"minimum=0,maximum=1000000"`
	// Tune chooses the learning rate, its schedule, the weight decay and local_steps for a table. Setting lr,
	// lr_schedule, momentum or weight_decay turns it off. The default is false, and starling init writes true.
	Tune bool `yaml:"tune,omitempty"`
	// LR is the learning rate of a built-in model.
	LR float64 `yaml:"lr,omitempty" jsonschema:"exclusiveMinimum=0"`
	// LRSchedule varies the learning rate with the peer's own step count or, with goal sooner, with the run's clock.
	LRSchedule train.Schedule `yaml:"lr_schedule,omitempty"`
	// Momentum is the SGD momentum of a built-in model.
	Momentum float64 `yaml:"momentum,omitempty" jsonschema:"minimum=0,exclusiveMaximum=1"`
	// WeightDecay shrinks every parameter by the fraction lr * weight_decay per step.
	WeightDecay float64 `yaml:"weight_decay,omitempty" jsonschema:"minimum=0"`
	// Estimator is how a local step of a built-in model estimates the gradient.
	Estimator train.Estimator `yaml:"estimator,omitempty"`
	// Wait configures how long a peer waits for its neighbours before it mixes.
	Wait Wait `yaml:"wait,omitempty"`
	// Late selects what happens to a block that is still running when its round closes (backup, dybw, aau): abort
	// discards it, carry lets it continue, skip applies its update in a later round, and cut ends it after the current
	// step.
	Late consensus.Late `yaml:"late,omitempty" jsonschema:"enum=abort,enum=carry,enum=skip,enum=cut"`
	// Mix selects the estimates to mix (backup, quorum): mutual uses the edges that both ends agree on, latest the
	// newest estimate of every neighbour, and fresh only those received since the last mix, which underweights slow
	// peers.
	Mix consensus.MixSet `yaml:"mix,omitempty" jsonschema:"enum=mutual,enum=latest,enum=fresh"`
	// Weights selects whether mixing weights are constant or decrease with the age of an estimate (backup, quorum,
	// cutoff, dbw). Under trickle, constant replaces the weights by speed and loss.
	Weights consensus.Weighting `yaml:"weights,omitempty" jsonschema:"enum=constant,enum=inverse-age"`
	// StaticDegrees computes mixing weights from the whole graph instead of the round's active edges. It saves a
	// message but mixes more slowly (backup, dybw, aau).
	StaticDegrees bool `yaml:"static_degrees,omitempty"`
	// Participation divides a peer's update by the fraction of rounds it takes part in (backup, dybw, aau).
	Participation bool `yaml:"participation,omitempty"`
	// QuasiGlobalMomentum is the momentum applied across blocks. 0 disables it.
	QuasiGlobalMomentum float64 `yaml:"quasi_global_momentum,omitempty" jsonschema:"minimum=0,exclusiveMaximum=1"`
	// Pulse configures the recipe pulse, for ablations.
	Pulse *Pulse `yaml:"pulse,omitempty"`
	// Budget ends each block after this duration instead of a number of local steps.
	Budget Duration `yaml:"budget,omitempty"`
	// Normalise scales a block's update by the usual number of steps divided by the number taken, as in FedNova. The
	// default depends on the recipe.
	Normalise bool `yaml:"normalise,omitempty"`
	// Gamma is the consensus step size: the fraction of the distance to the average that a mix moves. The default
	// depends on the recipe.
	Gamma float64 `yaml:"gamma,omitempty" jsonschema:"minimum=0,maximum=1"`
	// RateCap limits the factor by which a slow peer's update is scaled up; 1 disables scaling. The default is 4 for
	// adpsgd (2 above 4 local steps), 2 for noloco, 8 for trickle and 100 for sgp.
	RateCap float64 `yaml:"rate_cap,omitempty" jsonschema:"minimum=0"`
	// Overlap is the number of blocks a peer may train without hearing from a neighbour (sgp). 0 means no limit.
	Overlap int `yaml:"overlap,omitempty" jsonschema:"minimum=0"`
	// Gap bounds how many blocks a peer may be ahead of its slowest neighbour (dssp).
	Gap Gap `yaml:"gap,omitempty"`
	// FullW mixes with W instead of (I+W)/2 (d2).
	FullW bool `yaml:"full_w,omitempty"`
	// RunningSums sends gradient trackers as running sums, so that no peer waits (gt).
	RunningSums bool `yaml:"running_sums,omitempty"`
	// Outer configures the outer optimizer (noloco).
	Outer Outer `yaml:"outer,omitempty"`
	// Coding configures gradient coding (coded).
	Coding Coding `yaml:"coding,omitempty"`
	// Robust selects Byzantine-robust aggregation: clip shortens the largest differences, trim takes a trimmed mean
	// per parameter, and nna averages the nearest estimates. The default is the plain average.
	Robust consensus.Robust `yaml:"robust,omitempty" jsonschema:"enum=clip,enum=trim,enum=nna"`
	// Attackers is the number of Byzantine neighbours that robust tolerates. The default is 1.
	Attackers int `yaml:"attackers,omitempty" jsonschema:"minimum=0"`
	// Codec configures the compression of estimates.
	Codec Codec `yaml:"codec,omitempty"`
	// Share divides a data set that every peer holds: speed assigns samples and batch sizes in proportion to speed,
	// and shards leases shards so that each is trained once per pass. By default work is not rebalanced.
	Share consensus.Sharing `yaml:"share,omitempty" jsonschema:"enum=speed,enum=shards"`
	// Shards configures share: shards.
	Shards Shards `yaml:"shards,omitempty"`
	// Schedule varies the graph from round to round. By default every peer mixes with all its neighbours.
	Schedule Schedule `yaml:"schedule,omitempty"`
	// Stop ends training when the first of its conditions is met. By default training continues until interrupted.
	Stop Stop `yaml:"stop,omitempty"`

	// NoNormalise records that a source has set normalise to false, which overrides the recipe's default.
	NoNormalise bool `yaml:"-"`
}

func (t *Train) decoded(key string) {
	if key == "normalise" {
		t.NoNormalise = !t.Normalise
	}
}

func (t Train) keepsZero(key string) bool { return key == "normalise" && t.NoNormalise }

// Goal is what more peers are used for.
type Goal string

// Values of Goal. The empty one means Better.
const (
	Sooner Goal = "sooner"
	Better Goal = "better"
)

// Balance is what counts equally in the model.
type Balance string

// Values of Balance.
const (
	BySamples Balance = "samples"
	ByPeers   Balance = "peers"
)

// Weight returns the weight of a peer with the given samples.
func (b Balance) Weight(samples int) uint64 {
	if b == ByPeers {
		return 1
	}
	return uint64(samples)
}

// Weighted is the recipe that Balance selects.
const Weighted = "weighted"

// WeighsPeers reports whether the settings ask for weights that do not depend on speed.
func (t Train) WeighsPeers() bool { return t.Balance != "" || t.Recipe == Weighted }

// Weigh is consensus.Weigh, and also chooses the length of a round for a tuned table. Every round waits for the links,
// and the falling rate removes the drift of long ones.
func (t Train) Weigh(given consensus.Options) (consensus.Options, bool) {
	const rounds, shortest, longest = 300, 8, 64
	o, ok := consensus.Weigh(given)
	if spec := t.Spec(); o.Recipe == Weighted && o.LocalSteps == 0 && spec.IsTable() && spec.TuneSteps > 0 {
		o.LocalSteps = min(max(spec.TuneSteps/rounds, shortest), longest)
	}
	return o, ok
}

// Shards configures the leasing of data shards.
type Shards struct {
	// Count is the number of shards; use at least four per peer. The default is 64.
	Count int `yaml:"count,omitempty" jsonschema:"minimum=0,maximum=4096"`
	// Lease is how long a shard's holder may be silent before the shard is reassigned. The default is 60s.
	Lease Duration `yaml:"lease,omitempty"`
}

// Gap is how many blocks a peer may be ahead of its slowest neighbour (dssp).
type Gap struct {
	// Min is the lead, in blocks, that is always allowed. The default is 1.
	Min int `yaml:"min,omitempty" jsonschema:"minimum=0"`
	// Max is the largest lead, allowed only when it shortens the wait. The default is 8.
	Max int `yaml:"max,omitempty" jsonschema:"minimum=0"`
	// Skip is the largest number of rounds that a lagging peer skips at once. The default is max.
	Skip int `yaml:"skip,omitempty" jsonschema:"minimum=0"`
}

// Outer configures the outer optimizer of noloco.
type Outer struct {
	// Rate is the outer learning rate. The default is 0.7.
	Rate float64 `yaml:"rate,omitempty" jsonschema:"minimum=0,maximum=2"`
	// Momentum is the outer momentum. The default is 0.5.
	Momentum float64 `yaml:"momentum,omitempty" jsonschema:"minimum=0,exclusiveMaximum=1"`
}

// CodecKind is the name of a codec.
type CodecKind string

// Choices lists the codecs, the default first.
func (CodecKind) Choices() []string {
	return []string{
		"dense", string(vec.BF16), string(vec.Int8), string(vec.TopK), string(vec.Slim), string(vec.Fragment),
		string(vec.Auto),
	}
}

// Codec configures the compression of estimates.
type Codec struct {
	// Kind is the codec: dense sends float32 values, and auto chooses dense or int8 to suit the links. The default is
	// dense. Recipes auto and choco replace dense by auto and top-k, even if it is set explicitly.
	Kind CodecKind `yaml:"kind,omitempty"`
	// Block is the size of a group of values that share a scale (int8). The default is 256.
	Block int `yaml:"block,omitempty" jsonschema:"minimum=0"`
	// Keep is the fraction of values that is sent (top-k, slim). The default is 0.2.
	Keep float64 `yaml:"keep,omitempty" jsonschema:"minimum=0,maximum=1"`
	// Random is the fraction of the sent values that is chosen at random (slim). The default is 0.25.
	Random float64 `yaml:"random,omitempty" jsonschema:"minimum=0,maximum=1"`
	// Parts is the number of fragments, of which one is sent at a time (block). The default is 4.
	Parts int `yaml:"parts,omitempty" jsonschema:"minimum=0"`
}

// Schedule selects which peers mix in each round.
type Schedule struct {
	// Kind is the name of the schedule. By default there is none.
	Kind string `yaml:"kind,omitempty"`
	// Size is the maximum degree of base (default 1), the minimum cell size of cells (default the square root of the
	// number of peers) or the maximum size of groups (default 4).
	Size int `yaml:"size,omitempty" jsonschema:"minimum=0"`
	// Every is the number of rounds between mixes across cells. The default is 4.
	Every int `yaml:"every,omitempty" jsonschema:"minimum=0"`
	// Seed is the seed of the schedules matching and groups.
	Seed uint64 `yaml:"seed,omitempty"`
}

// Wait is how long a peer waits for its neighbours before it mixes.
type Wait struct {
	// Quorum is the number of neighbours from which a new estimate is required. The default is half of the live
	// neighbours.
	Quorum int `yaml:"quorum,omitempty" jsonschema:"minimum=0"`
	// Fraction is the fraction of neighbours that backup waits for. The default is 0.75.
	Fraction float64 `yaml:"fraction,omitempty" jsonschema:"minimum=0,maximum=1"`
	// Grace is the extra wait after the quorum: a time, or a multiple of the median block time.
	Grace Span `yaml:"grace,omitempty"`
	// Timeout is the longest wait: a duration, or a multiple of the median block time. 0 means no limit, unless the
	// recipe sets one.
	Timeout Span `yaml:"timeout,omitempty"`
}

// Pulse holds the constants of the recipe pulse.
type Pulse struct {
	// MaxPieces limits the factor by which a slow peer repeats its update; 1 disables scaling. The default is 8.
	MaxPieces int `yaml:"max_pieces,omitempty" jsonschema:"minimum=0"`
	// NoMidBlock disables publishing and mixing within a block. Training then diverges.
	NoMidBlock bool `yaml:"no_mid_block,omitempty"`
	// Jump applies the whole scaled update at once, which converges more slowly.
	Jump bool `yaml:"jump,omitempty"`
}

// Stop holds the conditions that end training.
type Stop struct {
	// Time is the time limit, counted from the start of the run.
	Time Duration `yaml:"time,omitempty"`
	// Steps is the limit on each peer's local steps or, with goal sooner, on the run's clock.
	Steps int `yaml:"steps,omitempty" jsonschema:"minimum=0"`
	// Target is the value of a metric at which training ends.
	Target *Target `yaml:"target,omitempty"`
}

// Target is a threshold on a metric.
type Target struct {
	// Metric is eval/loss, eval/accuracy (classification) or eval/rmse (regression).
	Metric string `yaml:"metric" jsonschema:"required,enum=eval/accuracy,enum=eval/loss,enum=eval/rmse"`
	// AtLeast is the threshold for eval/accuracy.
	AtLeast *float64 `yaml:"at_least,omitempty"`
	// AtMost is the threshold for eval/loss and eval/rmse.
	AtMost *float64 `yaml:"at_most,omitempty"`
}

// DefaultTrain returns the defaults that do not depend on other values; task and Compose know the rest.
func DefaultTrain() Train {
	spec := task.Spec{}.WithDefaults()
	return Train{
		Task: Task{
			Dataset: Dataset(spec.Dataset), Scale: spec.Scale, TestFraction: spec.TestFraction, Batch: spec.Batch,
		},
		LR:     spec.LR,
		Recipe: Recipe(recipeNames()[0]),
	}
}

// Spec is the task as train/task reads it, without its defaults.
func (t Train) Spec() task.Spec {
	spec := t.Task.spec()
	spec.LR, spec.Schedule, spec.Momentum, spec.WeightDecay = t.LR, t.LRSchedule, t.Momentum, t.WeightDecay
	spec.Estimator = t.Estimator
	if t.Tune && t.LR == DefaultTrain().LR && t.LRSchedule == (train.Schedule{}) && t.Momentum+t.WeightDecay == 0 {
		spec.Tune, spec.TuneSteps = true, t.Stop.Steps
	}
	return spec
}

// Options are the choices of the recipe, as the core reads them.
func (t Train) Options() consensus.Options {
	o := consensus.Options{
		Recipe: string(t.Recipe), LocalSteps: t.LocalSteps,
		Quorum: t.Wait.Quorum, Fraction: t.Wait.Fraction,
		Grace: t.Wait.Grace.Duration.Core(), GraceFraction: t.Wait.Grace.Factor,
		Timeout: t.Wait.Timeout.Duration.Core(), TimeoutFactor: t.Wait.Timeout.Factor,
		Late: t.Late, Mix: t.Mix, Weights: t.Weights,
		StaticDegrees: t.StaticDegrees, Participation: t.Participation, Momentum: t.QuasiGlobalMomentum,
	}
	o.Budget, o.Normalise, o.Gamma, o.RateCap = t.Budget.Core(), t.Normalise, t.Gamma, t.RateCap
	o.Overlap, o.GapMin, o.GapMax, o.MaxSkip = t.Overlap, t.Gap.Min, t.Gap.Max, t.Gap.Skip
	o.FullW, o.RunningSums = t.FullW, t.RunningSums
	o.OuterRate, o.OuterMoment = t.Outer.Rate, t.Outer.Momentum
	o.Robust, o.Attackers, o.Share = t.Robust, t.Attackers, t.Share
	o.Shards, o.Lease = t.Shards.Count, t.Shards.Lease.Core()
	o.Codec, o.Schedule = t.Codec.core(), topology.ScheduleSpec(t.Schedule)
	o.NoNormalise, o.Compress = t.NoNormalise, t.Compress && t.Codec.Kind == ""
	if t.Goal == Sooner {
		o.Batches = t.Batches
	}
	o.Coding = consensus.CodingOptions(t.Coding)
	if t.Pulse != nil {
		o.Pulse = &consensus.PulseOptions{
			MaxPieces: t.Pulse.MaxPieces, NoMidBlock: t.Pulse.NoMidBlock, Jump: t.Pulse.Jump,
		}
	}
	return o
}

// core is the codec as vec reads it.
func (c Codec) core() vec.Codec {
	if c.Kind == "dense" {
		c.Kind = CodecKind(vec.Dense)
	}
	return vec.Codec{Kind: vec.CodecKind(c.Kind), Block: c.Block, Keep: c.Keep, Random: c.Random, Parts: c.Parts}
}

// Check reports what cannot be learned or cannot converge, and what is likely to disappoint. The graph
// may be nil.
func (t Train) Check(d *Document, path string, g *topology.Graph) {
	t.Task.check(d, join(path, "task"))
	validate(d, path, t.Spec().WithDefaults())
	checkOptions(d, path, t.Options(), g)
	t.checkCoded(d, path)
	if target := t.Stop.Target; target != nil {
		target.check(d, join(path, "stop.target"), t.Spec().WithDefaults().Kind)
	}
}

// check demands a metric that the kind of the task has, and a bound from the right side.
func (t Target) check(d *Document, path, kind string) {
	accuracy := t.Metric == "eval/accuracy"
	switch {
	case accuracy && kind == task.Regression:
		d.Problem(path, "a regression has no accuracy", "use metric: eval/rmse or eval/loss")
	case t.Metric == "eval/rmse" && kind == task.Classification:
		d.Problem(path, "classes have no rmse", "use metric: eval/accuracy or eval/loss")
	case accuracy && (t.AtLeast == nil || t.AtMost != nil):
		d.Problem(path, "accuracy rises", "give at_least, and no at_most")
	case !accuracy && (t.AtMost == nil || t.AtLeast != nil):
		d.Problem(path, strings.TrimPrefix(t.Metric, "eval/")+" falls", "give at_most, and no at_least")
	}
}
