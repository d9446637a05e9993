package local

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/testnet/results"
)

// finisher is a network whose peers can end the run by themselves; see Plan.Finishes.
type finisher interface {
	// hasEnded reports whether a peer has exited with its final model.
	hasEnded() bool
	// finish waits for the running peers. It returns their final models by vertex, with nil for the others.
	finish(ctx context.Context) ([][]float32, error)
}

// endingTimeout bounds the wait for the final models.
const endingTimeout = 5 * time.Minute

func (p *processes) hasEnded() bool {
	return slices.ContainsFunc(p.peers, func(c *child) bool { return c != nil && c.finished() })
}

func (p *processes) finish(ctx context.Context) ([][]float32, error) {
	ctx, cancel := context.WithTimeout(ctx, endingTimeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	models := make([][]float32, len(p.peers))
	for v, running := range p.peers {
		if running == nil || running.diverged() {
			continue
		}
		group.Go(func() (err error) {
			if models[v], err = p.finishPeer(ctx, v); err != nil {
				return fmt.Errorf("get the final model of peer %s: %w\n%s", p.deployment.plan.PeerName(v), err,
					lastLines(running.Child))
			}
			return nil
		})
	}
	return models, group.Wait()
}

// finishPeer waits for a peer to exit, and reads its last checkpoint.
func (p *processes) finishPeer(ctx context.Context, vertex int) ([]float32, error) {
	running := p.peers[vertex]
	p.cancelControls(vertex)
	if err := p.endPause(running, vertex); err != nil {
		return nil, err
	}
	select {
	case <-running.Done():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := running.Wait(); err != nil {
		return nil, err
	}
	tensors, _, err := checkpoint.ReadModel(string(p.deployment.path(vertex, checkpointDir)))
	if err != nil {
		return nil, err
	}
	return checkpoint.Flatten(tensors, p.deployment.task.Tensors())
}

// scoreEnding scores the final models of the honest peers, if the plan asks for them.
func (s *supervisor) scoreEnding(ctx context.Context) error {
	net, canFinish := s.network.(finisher)
	if !s.deployment.plan.Finishes || !canFinish {
		return nil
	}
	all, err := net.finish(ctx)
	if err != nil {
		return err
	}
	s.final, err = results.EvaluateFinal(s.task, s.honestModels(all))
	return err
}

// honestModels returns those of the models, by vertex, that exist and are not an attacker's.
func (s *supervisor) honestModels(all [][]float32) (honest [][]float32) {
	for v, model := range all {
		if model != nil && !s.attackers[v] {
			honest = append(honest, model)
		}
	}
	return honest
}
