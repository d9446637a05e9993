package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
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

// fetchBuffers starts the download of a donor's buffers. The event loop keeps that of a final model until it has ended,
// because the machine may withdraw its request.
func (l *loop) fetchBuffers(e consensus.FetchBuffers) {
	l.finalBuffers.Discard()
	l.finalBuffers = nil
	if len(e.From) == 0 {
		return
	}
	download := l.external.StartDownload(l.worker, func(ctx context.Context) (*checkpoint.Staged, string, error) {
		return l.downloadBuffers(ctx, e.From, &l.buffersMoved)
	})
	if e.Final {
		l.finalBuffers = download
	} else {
		l.external.TakeBuffers(l.worker, download)
	}
}

// onFinalBuffers handles the end of the download in finalBuffers.
func (l *loop) onFinalBuffers() {
	err := l.external.TakeFinalBuffers(l.worker, l.finalBuffers)
	l.finalBuffers = nil
	if err != nil {
		notice.Warning.Sayf(l.options.Say, "buffers", "those of the final model did not arrive: %v", err)
	}
	l.step(consensus.BuffersFetched{Failed: err != nil})
}

// noteBuffersMoved keeps the ending from giving up a download that makes progress.
func (l *loop) noteBuffersMoved() {
	if l.buffersMoved.Swap(false) && l.finalBuffers != nil {
		l.step(consensus.BuffersFetched{Partly: true})
	}
}

// downloadBuffers returns the buffers and the name of the first donor that sends them. It sets moved when bytes arrive.
func (n *Node) downloadBuffers(
	ctx context.Context, donors []consensus.Peer, moved *atomic.Bool,
) (file *checkpoint.Staged, name string, err error) {
	const undeclaredBytes = 1 << 30
	limit := 2*n.model.Bytes + undeclaredBytes // the donor may use wider types

	for _, donor := range slices.Concat(donors, donors) { // a connection may break once
		file, err = n.store.Spool().Write(func(w io.Writer) (err error) {
			name, err = n.mesh.FetchBuffers(ctx, donor, limit, flaggingWriter{w, moved})
			return err
		})
		if err == nil || errors.Is(ctx.Err(), context.Canceled) {
			break
		}
		err = fmt.Errorf("peer %s: %w", donor, err)
	}
	return file, name, err
}

// flaggingWriter sets a flag at every write.
type flaggingWriter struct {
	to      io.Writer
	written *atomic.Bool
}

func (w flaggingWriter) Write(p []byte) (int, error) {
	w.written.Store(true)
	return w.to.Write(p)
}
