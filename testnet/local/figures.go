package local

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/results"
)

// scripted is a network whose peers train a script. The supervisor cannot evaluate such a model, so it records the
// figures that the scripts log.
type scripted interface {
	// finished reports whether the script of every running peer has ended by itself.
	finished() bool
	// diverged returns the number of peers that have stopped because their training diverged.
	diverged() int
	// models returns the estimates by vertex, with nil for a peer that does not answer.
	models(ctx context.Context) [][]float32
}

// figures returns the last figures of the running honest peers.
func (s *supervisor) figures() []results.Figures {
	var all []results.Figures
	for v, status := range s.last {
		if status != nil && !s.attackers[v] {
			all = append(all, status.Figures)
		}
	}
	return all
}

// recordFigures polls the peers, and logs the means of their figures.
func (s *supervisor) recordFigures(ctx context.Context) {
	s.poll(ctx)
	mean := results.MeanFigures(s.figures())
	if len(mean) == 0 {
		return
	}
	s.journal.Figures(s.polledAt, s.counters().MostSteps(), mean)
	for name := range mean {
		s.logged[name] = true
	}
	name := strings.TrimPrefix(s.deployment.plan.Stop.Metric, results.FigurePrefix)
	if value, ok := mean[name]; ok {
		s.readings = append(s.readings, testnet.Reading{At: testnet.Seconds(s.polledAt), Figure: float64(value)})
	}
}

// scriptsFinished reports whether all scripts have ended, and the schedule starts no other.
func (s *supervisor) scriptsFinished() bool {
	plan := s.deployment.plan
	if plan.Script == nil || !s.network.(scripted).finished() {
		return false
	}
	return !slices.ContainsFunc(s.schedule.actions, func(a testnet.Action) bool {
		return (a.Do == testnet.Restart || a.Do == testnet.Join) && a.At < plan.Stop.Time
	})
}

// finishScripts records the last figures and reads the models.
func (s *supervisor) finishScripts(ctx context.Context) error {
	s.recordFigures(ctx)
	s.models = s.honestModels(s.network.(scripted).models(ctx))
	return s.checkTarget()
}

// checkTarget refuses a target on a figure that no script has logged, which would look like a target that was missed.
func (s *supervisor) checkTarget() error {
	name, ok := strings.CutPrefix(s.deployment.plan.Stop.Metric, results.FigurePrefix)
	if !ok || s.logged[name] || len(s.figures()) == 0 { // or else training may have diverged before the first value
		return nil
	}
	logged := "none"
	if len(s.logged) > 0 {
		logged = strings.Join(results.SortFigures(s.logged), ", ")
	}
	return fmt.Errorf("script.target.figure: no peer logged %q in %s (logged: %s): pass it to mesh.log, or name another",
		name, time.Duration(s.polledAt).Round(time.Second/10), logged)
}
