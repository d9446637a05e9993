package gossip

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestFetchBuffers(t *testing.T) {
	t.Parallel()
	donor, joiner := newPeer(t, "donor", withParams(4)), newPeer(t, "joiner", withParams(4))
	file := bytes.Repeat([]byte("buffers"), 100_000)
	donor.mesh.ServeBuffers(func(_ context.Context, send func(*io.SectionReader) error) error {
		return send(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
	})
	connect(t, donor, joiner)

	var got bytes.Buffer
	name, err := joiner.mesh.FetchBuffers(t.Context(), donor.id(), int64(len(file)), &got)
	if err != nil || name != "donor" || !bytes.Equal(got.Bytes(), file) {
		t.Errorf("got %d bytes from %q, %v; want %d from the donor", got.Len(), name, err, len(file))
	}
	got.Reset()
	_, err = joiner.mesh.FetchBuffers(t.Context(), donor.id(), int64(len(file))-1, &got)
	if err == nil || !strings.Contains(err.Error(), "at most") || got.Len() > 0 {
		t.Errorf("beyond the limit: got %d bytes, %v", got.Len(), err)
	}
	if _, err := donor.mesh.FetchBuffers(t.Context(), joiner.id(), 1, &got); err == nil {
		t.Error("a peer that serves no buffers has answered")
	}
}

func TestLingerAwaitsAnUploadOfBuffers(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	donor, joiner := newPeer(t, "donor", withParams(4)), newPeer(t, "joiner", withParams(4))
	asked, stateDone, fetched := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	var sent atomic.Bool
	donor.mesh.ServeBuffers(func(_ context.Context, send func(*io.SectionReader) error) error {
		close(asked)
		<-stateDone
		defer sent.Store(true)
		return send(io.NewSectionReader(strings.NewReader("buffers"), 0, 7))
	})
	connect(t, donor, joiner)
	go func() {
		_, err := joiner.mesh.FetchBuffers(t.Context(), donor.id(), 7, io.Discard)
		fetched <- err
	}()
	if <-asked; !donor.mesh.Uploading() {
		t.Error("the donor does not report the upload")
	}
	go func() { // outlasts the wait for uploads of the state
		donor.mesh.transfer.Linger(t.Context(), nil)
		donor.mesh.transfer.Linger(t.Context(), nil)
		close(stateDone)
	}()
	if donor.mesh.Linger(t.Context(), nil); !sent.Load() {
		t.Error("Linger has returned during the upload")
	}
	if err := <-fetched; err != nil {
		t.Error(err)
	}
}
