// Package results measures runs and reports on them. A runtime fills a [Result] from a [Tally] and [Evaluate];
// [Judge] checks an [Expectation]; a [Summary] prints the results of a job. Start reading at result.go.
package results

import (
	"maps"
	"math"
	"slices"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/internal/naming"
)

// Result holds the measurements of one run. Its JSON names are stable within version 1 of the summary.
type Result struct {
	// Recipe is the name of the recipe or recipe variant.
	Recipe string `json:"recipe"`
	Seed   uint64 `json:"seed"`
	// Sweep holds the value of every swept key other than the recipe, and the name of the case.
	Sweep map[string]string `json:"sweep,omitempty"`
	// Tuned holds the values that tuning selected, using separate seeds.
	Tuned   map[string]string `json:"tuned,omitempty"`
	Runtime string            `json:"runtime"`
	Peers   int               `json:"peers"`
	Time    float64           `json:"time_s"`
	// TimeToTarget is when the average of all estimates first met the target, interpolated between
	// two evaluations; nil when it never did or there is no target.
	TimeToTarget *float64 `json:"time_to_target_s"`
	Steps        uint64   `json:"steps_total"`
	StepRate     float64  `json:"steps_per_s"`
	// RoundTime is the mean time between a peer's end-of-block mixes, or 0 if there were none.
	RoundTime float64 `json:"round_s"`
	// Iterations is the most rounds that any peer has finished or skipped, and IterationsToTarget is that number at
	// TimeToTarget. Only the virtual runtime counts them.
	Iterations         uint64  `json:"iterations,omitempty"`
	IterationsToTarget *uint64 `json:"iterations_to_target,omitempty"`
	// WaitingRatio is the fraction of the peers' time spent between the end of a block and the next mix.
	WaitingRatio float64 `json:"waiting_ratio"`
	// Accuracy, Loss, RMSE and Recall are means over the peers' own models on the held-out data. AccuracyMin is the
	// worst peer's accuracy. Only a classifier has accuracy and recall, and only a regression has an RMSE, in the unit
	// of the data.
	Accuracy    float64            `json:"accuracy,omitempty"`
	AccuracyMin float64            `json:"accuracy_min,omitempty"`
	Loss        observe.Number     `json:"loss"`
	RMSE        float64            `json:"rmse,omitempty"`
	Recall      map[string]float64 `json:"recall"`
	// Distance is the root mean square over peers of the Euclidean distance between a peer's estimate
	// and the average one.
	Distance observe.Number `json:"consensus_distance"`
	// InfluenceShare is the smallest influence of a live peer: its share in the mixes of the others, as on the
	// dashboard. The shares of all peers sum to 1. It is nil if fewer than two peers are live.
	InfluenceShare *float64 `json:"influence_min_share,omitempty"`
	// InfluenceMin is the smallest total weight of a live peer in the mixes of all peers, including its own. It is 1 if
	// all peers count equally, but also if none mixes with another.
	InfluenceMin  float64 `json:"influence_min_ratio"`
	SentBytes     uint64  `json:"sent_bytes"`
	GradientsLost uint64  `json:"gradients_lost"`
	// Passes is the number of complete passes over the pooled data (share: shards).
	Passes    uint64 `json:"passes,omitempty"`
	ModelHash string `json:"model_hash"`
	// Final describes the models that the peers end with. All other fields are measured when training stops. It is nil
	// unless a peer has finished, in the virtual runtime or under Plan.Finishes.
	Final *Final `json:"final,omitempty"`
	// Script holds the figures of a training script. It is nil for a built-in model.
	Script *Script `json:"script,omitempty"`
	// Suspects is the largest number of neighbours that one honest peer reported in consensus.Mixed.Suspects.
	Suspects int `json:"suspects,omitempty"`
	// Fragments means that the recipe exchanged fragments instead of whole models.
	Fragments bool `json:"fragments,omitempty"`
	// Usage is the resource usage of the peer processes, or nil if it was not measured.
	Usage *Usage `json:"usage,omitempty"`
	// Overloaded means that the machine could not sustain the configured step times, so timings are unreliable.
	Overloaded bool `json:"overloaded,omitempty"`
	// Orders is the number of actions from the dashboard or the keyboard. The manifest does not reproduce such a run.
	Orders int `json:"orders,omitempty"`
	// SharedRatio is the fraction of the peers' steps whose batches they divided. It is nil unless train.batches asks
	// for that. Steps counts a shared batch once, and WaitingRatio includes the wait for its sum.
	SharedRatio *float64 `json:"shared_ratio,omitempty"`
	// NotShared says why the last of the other steps was not shared. It is empty if nearly all were.
	NotShared string `json:"not_shared,omitempty"`
}

// Final holds the model metrics of Result for the models after the final average.
type Final struct {
	Accuracy    float64        `json:"accuracy,omitempty"`
	AccuracyMin float64        `json:"accuracy_min,omitempty"`
	Loss        observe.Number `json:"loss"`
	RMSE        float64        `json:"rmse,omitempty"`
	Distance    observe.Number `json:"consensus_distance"`
	ModelHash   string         `json:"model_hash"`
	Models      int            `json:"models,omitempty"` // that differ
}

// FinalModels is the name of Final.Models in an expectation.
const FinalModels = "final_models"

// Usage is the mean resource usage of a peer process. Growth is the ratio of the last quarter of the run to the
// second, over the peers that were not killed.
type Usage struct {
	Memory       float64 `json:"memory_mb"` // resident
	MemoryGrowth float64 `json:"memory_growth"`
	Files        float64 `json:"files"` // open ones, sockets included
	FilesGrowth  float64 `json:"files_growth"`
}

// Metrics lists the names that expectations may use, besides FinalModels and recall/CLASS.
func Metrics() []string { return append(slices.Concat(FirstMetrics(), LaterMetrics()), sharedRatio) }

// LaterMetrics lists metrics that are late columns of a CSV file, so that released columns keep their places.
func LaterMetrics() []string {
	return []string{"influence_min_share", "iterations", "iteration_s", "iterations_to_target"}
}

// FirstMetrics lists the metrics that a CSV file has before LaterMetrics.
func FirstMetrics() []string {
	return []string{
		"time_to_target_s", "steps_total", "steps_per_s", "round_s", "waiting_ratio", "accuracy", "accuracy_min",
		"loss", "rmse", "consensus_distance", "influence_min_ratio", "sent_bytes", "gradients_lost", "passes", "time_s",
		"memory_mb", "memory_growth", "files", "files_growth",
	}
}

// Metric returns a metric by name. The time to a target that was not reached is +Inf. Model metrics are NaN if
// training diverged or no peer survived.
func (r *Result) Metric(name string) (float64, bool) {
	if value, ok, applies := r.scriptMetric(name); applies {
		return value, ok
	}
	if r.Script == nil && math.IsNaN(float64(r.Loss)) {
		switch name {
		case "accuracy", "accuracy_min", "rmse", "consensus_distance", "influence_min_ratio", "influence_min_share":
			return math.NaN(), true
		}
	}
	switch name {
	case "time_to_target_s":
		if r.TimeToTarget == nil {
			return math.Inf(1), true
		}
		return *r.TimeToTarget, true
	case "steps_total":
		return float64(r.Steps), true
	case "steps_per_s":
		return r.StepRate, true
	case "round_s":
		return r.RoundTime, true
	case "waiting_ratio":
		return r.WaitingRatio, true
	case "accuracy":
		return r.Accuracy, len(r.Recall) > 0
	case "accuracy_min":
		return r.AccuracyMin, len(r.Recall) > 0
	case "rmse":
		return r.RMSE, len(r.Recall) == 0
	case "loss":
		return float64(r.Loss), true
	case "consensus_distance":
		return float64(r.Distance), true
	case "influence_min_ratio":
		return r.InfluenceMin, true
	case "influence_min_share":
		if r.InfluenceShare == nil {
			return 0, false
		}
		return *r.InfluenceShare, true
	case "iterations", "iteration_s", "iterations_to_target":
		return r.iterationMetric(name)
	case FinalModels:
		if r.Final == nil || r.Final.Models == 0 { // releases before 0.4.0 did not count them
			return 0, false
		}
		return float64(r.Final.Models), true
	case "sent_bytes":
		return float64(r.SentBytes), true
	case "gradients_lost":
		return float64(r.GradientsLost), true
	case "passes":
		return float64(r.Passes), true
	case "time_s":
		return r.Time, true
	}
	if name == sharedRatio {
		return r.sharedRatio(), true
	}
	if value, ok := r.Usage.metric(name); ok {
		return value, true
	}
	return r.recall(name)
}

func (u *Usage) metric(name string) (float64, bool) {
	if u == nil {
		return 0, false
	}
	value, ok := map[string]float64{
		"memory_mb": u.Memory, "memory_growth": u.MemoryGrowth, "files": u.Files, "files_growth": u.FilesGrowth,
	}[name]
	return value, ok
}

func (r *Result) recall(metric string) (float64, bool) {
	class, ok := recallClass(metric)
	if !ok {
		return 0, false
	}
	value, ok := r.Recall[class]
	return value, ok
}

// label identifies the run within its manifest, ignoring the seed.
func (r *Result) label() string {
	text := r.Recipe
	for _, key := range slices.Sorted(maps.Keys(r.Sweep)) {
		text += " " + naming.ShortKey(key) + "=" + r.Sweep[key]
	}
	return text
}
