package live

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/train/task"
)

// scorerCPUShare is the fraction of one CPU that the scores of single peers may use.
const scorerCPUShare = 0.05

// scorer evaluates the peers' own estimates in the background, in turn. The peers of a testnet do not evaluate, so that
// their timing is undisturbed.
type scorer struct {
	task    *task.Task
	running sync.WaitGroup

	mu     sync.Mutex
	scores []map[string]observe.Number // by vertex
	next   int                         // vertex
	batch  int                         // peers per turn
	busy   bool
	due    time.Time // earliest start of the next turn
}

func newScorer(t *task.Task, peers int) *scorer {
	return &scorer{task: t, scores: make([]map[string]observe.Number, peers), batch: 1}
}

// turnTime is the CPU time at which a turn aims.
const turnTime = 50 * time.Millisecond

// start evaluates the next peers, unless that would exceed scorerCPUShare.
func (s *scorer) start(samples []plan.PeerSample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy || time.Now().Before(s.due) {
		return
	}
	estimates := map[int][]float32{}
	for range s.batch {
		estimates[s.next] = slices.Clone(samples[s.next].Params)
		s.next = (s.next + 1) % len(samples)
	}
	s.busy = true
	s.running.Go(func() { s.evaluate(estimates) })
}

func (s *scorer) evaluate(estimates map[int][]float32) {
	began := time.Now()
	results := map[int]map[string]observe.Number{}
	for v, params := range estimates {
		results[v] = nil // for a peer that is not running
		if score, err := s.task.Evaluate(params); err == nil {
			results[v] = scores(s.task, score.Loss, score.Accuracy, score.RMSE)
		}
	}
	took := max(time.Since(began), time.Microsecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	for v, result := range results {
		s.scores[v] = result
	}
	s.batch = min(max(1, int(turnTime*time.Duration(s.batch)/took)), 8*s.batch, len(s.scores))
	s.busy, s.due = false, began.Add(time.Duration(float64(took)/scorerCPUShare))
}

func (s *scorer) latest(vertex int) map[string]observe.Number {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scores[vertex]
}

func (s *scorer) wait() { s.running.Wait() }

// scores names the results of an evaluation as the event log does.
func scores(t *task.Task, loss, accuracy, rmse float64) map[string]observe.Number {
	if t.Classes() == nil {
		return map[string]observe.Number{"eval/loss": observe.Number(loss), "eval/rmse": observe.Number(rmse)}
	}
	return map[string]observe.Number{"eval/loss": observe.Number(loss), observe.AccuracyValue: observe.Number(accuracy)}
}
