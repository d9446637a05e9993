package observe

import (
	"math"
	"runtime"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Metrics are the Prometheus metrics of one peer, in their own registry. The scrape target identifies the peer, so no
// metric has a label for it. Descriptive text is in the labels of the two _info metrics.
type Metrics struct {
	registry *prometheus.Registry
	hasLoss  atomic.Bool // a training loss has been reported; it is kept until the next one

	runInfo     *prometheus.GaugeVec
	steps       prometheus.Counter
	step        prometheus.Gauge
	loss        *prometheus.GaugeVec
	accuracy    *prometheus.GaugeVec
	figures     *prometheus.GaugeVec
	phase       *prometheus.HistogramVec
	wait        prometheus.Counter
	mixes       prometheus.Counter
	lost        prometheus.Counter
	pass        prometheus.Gauge
	shards      prometheus.Gauge
	staleness   prometheus.Histogram
	distance    prometheus.Gauge
	influence   prometheus.Gauge
	compression prometheus.Gauge
	bytes       *trafficCounters
	exchanges   *prometheus.CounterVec
	neighbours  *prometheus.GaugeVec
	members     *prometheus.GaugeVec
	changes     *prometheus.CounterVec
	rejected    *prometheus.CounterVec
	checkpoints *prometheus.CounterVec
	saved       prometheus.Gauge
	saving      prometheus.Histogram
	states      *prometheus.CounterVec
	overloaded  prometheus.Gauge
	spectralGap atomic.Pointer[func() float64]
	perPeer     *neighbourGauges
	progress    progressGauges
}

// BuildInfo holds the labels of starling_build_info.
type BuildInfo struct{ Version, Revision string }

// RunInfo holds the labels of starling_run_info.
type RunInfo struct{ Run, Recipe, Topology, ModelHash string }

// NewMetrics registers the metrics, with those of the Go runtime and the process.
func NewMetrics(build BuildInfo) *Metrics {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	f := factory{r}
	f.gauges("build_info", "Version of this agent; always 1.", "version", "revision", "goversion").
		WithLabelValues(build.Version, build.Revision, runtime.Version()).Set(1)
	m := &Metrics{
		registry:    r,
		runInfo:     f.gauges("run_info", "The run this peer is in; always 1.", "run", "recipe", "topology", "model_hash"),
		steps:       f.counter("steps_total", "Local training steps done by this process."),
		step:        f.gauge("step", "Local training steps behind the estimate, over all restarts."),
		loss:        f.gauges("loss", "Loss of the last block (train) or on held-out samples (eval).", "split"),
		accuracy:    f.gauges("accuracy_ratio", "Share of samples classified correctly.", "split"),
		figures:     f.gauges("figure", "Figures that the training script reports.", "name"),
		phase:       f.histograms("block_duration_seconds", "Time of one block by phase.", "phase"),
		wait:        f.counter("wait_seconds_total", "Time spent waiting for estimates of neighbours."),
		mixes:       f.counter("mixes_total", "Mixes with neighbours."),
		lost:        f.counter("lost_steps_total", "Local steps that entered no average."),
		pass:        f.gauge("pass", "Pass over the pooled data that is under way."),
		shards:      f.gauge("pass_done_ratio", "Share of the shards that are finished in this pass."),
		staleness:   f.rounds("staleness_rounds", "This peer's round minus the round of a mixed estimate."),
		distance:    f.gauge("consensus_distance", "Root mean square distance from neighbours' estimates."),
		influence:   f.gauge("influence_min_ratio", "Smallest share in this peer's mixes, over an equal share."),
		compression: f.gauge("compression_ratio", "Bytes of a whole estimate over those of the last one published."),
		exchanges:   f.counters("exchanges_total", "Estimates sent or received.", "role", "outcome"),
		neighbours:  f.gauges("neighbors", "Neighbours with a live link.", "path"),
		members:     f.gauges("members", "Members of the run as this peer knows them.", "state"),
		changes:     f.counters("membership_changes_total", "Changes of the membership.", "change"),
		rejected:    f.counters("rejected_messages_total", "Messages that failed a check.", "reason"),
		checkpoints: f.counters("checkpoints_total", "Attempts to save a checkpoint.", "outcome"),
		saved:       f.gauge("checkpoint_last_success_timestamp_seconds", "When a checkpoint last succeeded."),
		saving:      f.histogram("checkpoint_duration_seconds", "Time to write one checkpoint."),
		states:      f.counters("states_total", "States fetched when joining, or served to joiners.", "role", "outcome"),
		overloaded:  f.gauge("overloaded", "1 when steps take 1.3 times as long as configured."),
		bytes:       newTrafficCounters(r),
		perPeer:     newNeighbourGauges(f),
		progress:    newProgressGauges(f),
	}
	m.influence.Set(1)
	m.SetSpectralGap(func() float64 { return 0 })
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "starling", Name: "spectral_gap", Help: "1 minus the second largest modulus of the mixing matrix.",
	}, func() float64 { return (*m.spectralGap.Load())() }))
	// Prometheus sees the first increase of a counter only if it has scraped the 0 before it.
	m.changes.WithLabelValues("evict")
	m.checkpoints.WithLabelValues("ok")
	m.checkpoints.WithLabelValues("failed")
	return m
}

// Registry returns the registry of the metrics. A driver may add its own collectors.
func (m *Metrics) Registry() *prometheus.Registry { return m.registry }

// SetRun sets the one series of starling_run_info.
func (m *Metrics) SetRun(info RunInfo) {
	m.runInfo.Reset()
	m.runInfo.WithLabelValues(info.Run, info.Recipe, info.Topology, info.ModelHash).Set(1)
}

// SetDropped exports the number of events that a sink lost.
func (m *Metrics) SetDropped(sink string, dropped func() uint64) {
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Namespace: "starling", Name: "events_dropped_total",
		Help:        "Events lost to a full queue or a failing disk.",
		ConstLabels: prometheus.Labels{"sink": sink},
	}, func() float64 { return float64(dropped()) }))
}

// SetOverloaded exports whether the machine fails to sustain the configured step time.
func (m *Metrics) SetOverloaded(on bool) { m.overloaded.Set(map[bool]float64{true: 1}[on]) }

// SetNetwork exports the number of live neighbours, the members by state and the spectral gap.
func (m *Metrics) SetNetwork(neighbours int, members map[string]int, gap float64) {
	m.SetMembers(neighbours, members)
	m.SetSpectralGap(func() float64 { return gap })
}

// SetSpectralGap exports the result of gap, which every scrape calls.
func (m *Metrics) SetSpectralGap(gap func() float64) { m.spectralGap.Store(&gap) }

// SetMembers exports the number of live neighbours and the members by state.
func (m *Metrics) SetMembers(neighbours int, members map[string]int) {
	m.neighbours.WithLabelValues("direct").Set(float64(neighbours))
	m.members.Reset()
	for state, n := range members {
		m.members.WithLabelValues(state).Set(float64(n))
	}
}

// CountExchange counts an estimate: role sent or received, outcome ok, late or rejected.
func (m *Metrics) CountExchange(role, outcome string) {
	m.exchanges.WithLabelValues(role, outcome).Inc()
}

func (m *Metrics) traffic(sent, received uint64) { m.bytes.set(sent, received) }

func (m *Metrics) add(body Body) {
	switch b := body.(type) {
	case RunStart:
		m.step.Set(float64(b.Steps))
	case Step:
		m.steps.Add(float64(b.Steps))
		m.step.Set(float64(b.Step))
		if known := !math.IsNaN(float64(b.Loss)); known || !m.hasLoss.Load() {
			m.hasLoss.Store(known)
			m.loss.WithLabelValues("train").Set(float64(b.Loss))
		}
		m.phase.WithLabelValues("compute").Observe(float64(b.Compute))
	case Publish:
		if b.Bytes > 0 && b.Whole > 0 {
			m.compression.Set(float64(b.Whole) / float64(b.Bytes))
		}
	case Mix:
		m.addMix(b)
	case Lost:
		m.lost.Add(float64(b.Steps))
	case Pass:
		m.pass.Set(float64(b.Number))
		m.shards.Set(float64(b.Done) / float64(b.Of))
	case Eval:
		m.setEval(b)
	case Figures:
		for name, value := range b.Values {
			m.figures.WithLabelValues(name).Set(float64(value))
		}
	case Member:
		m.changes.WithLabelValues(b.Change).Inc()
		if b.Change != "join" {
			m.perPeer.forget(b.Peer)
		}
	case Link:
		if !b.Up {
			m.perPeer.forget(b.Peer)
		}
	case FrameReject:
		m.rejected.WithLabelValues(b.Reason).Add(float64(b.Count))
		m.CountExchange("received", "rejected")
	case Checkpoint:
		m.addCheckpoint(b)
	case StateFetch:
		m.states.WithLabelValues("fetched", b.Outcome).Inc()
	case StateServe:
		m.states.WithLabelValues("served", "ok").Inc()
	}
}

func (m *Metrics) addMix(b Mix) {
	m.mixes.Inc()
	m.wait.Add(max(0, float64(b.Waited)))
	m.phase.WithLabelValues("wait").Observe(float64(b.Waited))
	m.phase.WithLabelValues("mix").Observe(float64(b.Took))
	if !math.IsNaN(float64(b.Distance)) {
		m.distance.Set(float64(b.Distance))
	}
	m.influence.Set(minInfluence(b.Influence))
	for _, used := range b.Used {
		m.staleness.Observe(float64(used.Staleness))
	}
	m.perPeer.set(b)
}

func (m *Metrics) setEval(b Eval) {
	if loss, ok := b.Metrics["eval/loss"]; ok {
		m.loss.WithLabelValues("eval").Set(loss)
	}
	if accuracy, ok := b.Metrics["eval/accuracy"]; ok {
		m.accuracy.WithLabelValues("eval").Set(accuracy)
	}
}

func (m *Metrics) addCheckpoint(b Checkpoint) {
	m.checkpoints.WithLabelValues(b.Outcome).Inc()
	m.saving.Observe(float64(b.Took))
	if b.Outcome == "ok" {
		m.saved.SetToCurrentTime()
	}
}
