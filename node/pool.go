package node

// This file connects package pool to the mesh and the script.

import (
	"context"
	"io"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/pool"
	"github.com/starling-ml/starling/node/config"
)

// openPool returns remote.Config.Pool.
func (n *Node) openPool() func(io.Reader, io.Writer) {
	if n.hub == nil || n.config.Train.Pool == config.PoolNever {
		return nil
	}
	n.layerPool = pool.New(pool.Config{
		Self: n.ID(), Forced: n.config.Train.Pool == config.PoolAlways, Standing: n.hub.Standing,
		Dial: func(ctx context.Context, to consensus.Peer) (io.ReadWriteCloser, error) {
			return n.mesh.OpenPool(ctx, to)
		},
	})
	return n.layerPool.ServeScript
}
