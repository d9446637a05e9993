package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
)

// serveBuffers offers a script's buffers to the peers that take its model.
func (n *Node) serveBuffers() error {
	if n.external != nil {
		n.mesh.ServeBuffers(func(ctx context.Context, send func(*io.SectionReader) error) error {
			return n.external.OfferBuffers(ctx, n.worker, send)
		})
	}
	return nil
}

// takeBuffers replaces a script's buffers with those of the first donor that sends them. It must be called whenever the
// peer takes the model of others, before the next block is submitted.
func (n *Node) takeBuffers(donors ...consensus.Peer) {
	if n.external == nil || len(donors) == 0 {
		return
	}
	const undeclaredBytes = 1 << 30
	limit := 2*n.model.Bytes + undeclaredBytes // the donor may use wider types
	n.external.TakeBuffers(n.worker, func(ctx context.Context) (file *checkpoint.Staged, name string, err error) {
		for _, donor := range slices.Concat(donors, donors) { // a connection may break once
			file, err = n.store.Spool().Write(func(w io.Writer) (err error) {
				name, err = n.mesh.FetchBuffers(ctx, donor, limit, w)
				return err
			})
			if err == nil || errors.Is(ctx.Err(), context.Canceled) {
				break
			}
			err = fmt.Errorf("peer %s: %w", donor, err)
		}
		return file, name, err
	})
}
