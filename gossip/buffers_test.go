package gossip

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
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
