package sums

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/batches/summing"
)

func TestAScriptsMessageOutsideTheLimitsEndsItsConnection(t *testing.T) {
	message := func(body string, blob uint64) string {
		head := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), blob)
		return string(head) + body
	}
	begin := message(`{"kind": "begin", "offer": {"size": 1, "micro_batches": 2}}`, 0)
	submit := message(`{"kind": "submit"}`, 4) + "1234"
	for input, want := range map[string]error{
		begin + submit + submit + begin + begin: io.EOF,
		submit:                                  ErrRequest,
		begin + message(`{"kind": "give"}`, 1<<40):                                              ErrRequest,
		message(`{"kind": "begin", "offer": {"size": 1}}`, 0):                                   ErrRequest,
		message(`{"kind": "begin", "offer": {"size": 1, "micro_batches": 2, "rows": 3}}`, 0):    ErrRequest,
		begin + message(`{"kind": "part"}`, 4):                                                  ErrRequest,
		message(`{"kind": "begin", "offer": {"size": 1, "coded": 128, "micro_batches": 2}}`, 0): ErrRequest,
		message(`{"kind": "begin", "offer": {"size": 1, "micro_batches": 2}, "sizes": {}}`, 0):  ErrRequest,
		message(`[]`, 0): ErrRequest,
		message(`{"kind": "outputs", "call": {"from": [7]}}`, 1) + "1": io.EOF,
		message(`{"kind": "outputs", "call": {}}`, 1<<40):              ErrRequest,
		message(`{"kind": "outputs", "call": {}}`, 0) + begin:          ErrRequest,
		message(`{"kind": "outputs"}`, 0):                              ErrRequest,
		message(strings.Repeat(" ", maxBody+1), 0):                     ErrRequest,
	} {
		h := New(summing.Config{Self: "a"}, nil, nil)
		h.SetView(summing.View{Training: true})
		if err := h.ServeScript(bytes.NewBufferString(input), io.Discard); !errors.Is(err, want) {
			t.Errorf("%.100q: got %v, want %v", input, err, want)
		}
		h.Close()
	}
}
