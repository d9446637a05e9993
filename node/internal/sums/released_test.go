package sums

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// releasedScript has the messages of the Python client of release 0.5.0 in three steps, each followed by the answer of
// that release's hub if there is one. Package compat cannot import this package.
const releasedScript = "../../../internal/test/compat/testdata/bf65db69cc8b/sums/script.gz"

// A scriptMessage is parsed without the code under test.
type scriptMessage struct {
	encoded, blob []byte
	fields        testkit.Fields
}

func readScriptMessage(t *testing.T, in io.Reader) (scriptMessage, error) {
	t.Helper()
	const lengths = 12
	var encoded bytes.Buffer
	if _, err := io.CopyN(&encoded, in, lengths); err != nil {
		return scriptMessage{}, err
	}
	body, blob := binary.LittleEndian.Uint32(encoded.Bytes()), binary.LittleEndian.Uint64(encoded.Bytes()[4:])
	if _, err := io.CopyN(&encoded, in, int64(body)+int64(blob)); err != nil {
		t.Fatalf("a message with %d and %d bytes is cut short: %v", body, blob, err)
	}
	all := encoded.Bytes()
	return scriptMessage{all, all[lengths+body:], testkit.FieldsOf(t, all[lengths:lengths+body])}, nil
}

// The hub's only neighbour never links, so the hub gives its script the whole batch, however it plans.
func TestAReleasedScriptGetsTheReleasedAnswers(t *testing.T) {
	compressed, err := os.ReadFile(releasedScript)
	if err != nil {
		t.Fatal(err)
	}
	recording, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		h := New(summing.Config{Self: "b", Forced: true, MinBits: 32}, nil, zap.NewNop())
		defer h.Close()
		h.SetView(summing.View{Peers: []protocol.Peer{"a"}, Training: true})
		script, agent := net.Pipe()
		defer script.Close()
		go func() {
			defer agent.Close()
			if err := h.ServeScript(agent, agent); !errors.Is(err, io.EOF) {
				t.Errorf("the hub has ended the connection: %v", err)
			}
		}()
		if sums := replayScript(t, recording, script); sums != 3 {
			t.Errorf("the script has got %d sums, want 3", sums)
		}
	})
}

func replayScript(t *testing.T, recording io.Reader, hub io.ReadWriter) (sums int) {
	t.Helper()
	for {
		released, err := readScriptMessage(t, recording)
		if err != nil {
			return sums
		}
		if released.fields["kind"] != "" {
			if _, err := hub.Write(released.encoded); err != nil {
				t.Fatalf("sending %v: %v", released.fields, err)
			}
			continue
		}
		got, err := readScriptMessage(t, hub)
		if d := got.fields.Differences(released.fields); len(d) > 0 || !bytes.Equal(got.blob, released.blob) {
			t.Fatalf("the answer %v or its %d bytes differ from the released ones: %q (%v)", got.fields, len(got.blob), d, err)
		}
		if got.fields["action"] == "apply" {
			sums++
		}
	}
}
