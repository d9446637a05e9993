package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/starling-ml/starling/wire"
)

func TestASiteMessageIsBoundedBeforeItIsRead(t *testing.T) {
	t.Parallel()
	var stream bytes.Buffer
	if err := writeSiteMessage(&stream, []byte("schema")); err != nil {
		t.Fatal(err)
	}
	if got, err := readSiteMessage(bytes.NewReader(stream.Bytes())); err != nil || string(got) != "schema" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := readSiteMessage(bytes.NewReader(stream.Bytes()[:7])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated message gives %v", err)
	}
	_, err := readSiteMessage(bytes.NewReader(binary.LittleEndian.AppendUint32(nil, MaxSiteMessage+1)))
	if bad, ok := errors.AsType[*wire.Error](err); !ok || bad.Reason != wire.Size {
		t.Errorf("a length above the limit gives %v", err)
	}
	if writeSiteMessage(io.Discard, make([]byte, MaxSiteMessage+1)) == nil {
		t.Error("a message above the limit was written")
	}
}
