package wire

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestAProgressWithACoverage(t *testing.T) {
	f := Format{}
	for c, valid := range map[protocol.Coverage]bool{
		{Samples: 4800, Key: 7, Parts: 10, Missing: "\xf0\x03"}: true,
		{Samples: 4800, Parts: protocol.MaxParts}:               true,
		{Samples: 4800, Parts: protocol.MaxParts + 1}:           false,
		{Samples: 4800, Parts: 9, Missing: "\xf0\x03"}:          false,
		{Parts: 9}: false,
	} {
		p := protocol.Progress{Stage: protocol.StageTraining, Coverage: c}
		byHand := twinPacket(clockVersion, 9, slices.Concat(
			[]any{f.Run, f.Signature, uint64(0), false}, twinProgress(p),
			[]any{c.Samples, c.Key, uint16(c.Parts), uint16(len(c.Missing)), []byte(c.Missing)},
		))
		read, err := f.Decode(byHand)
		if (err == nil) != valid {
			t.Errorf("%+v: %v", c, err)
		}
		if !valid {
			continue
		}
		written, err := f.Append(nil, Frame{Message: p})
		if err != nil || !bytes.Equal(written, byHand) || !reflect.DeepEqual(read, Frame{Message: p}) {
			t.Errorf("%+v is written as %x and read as %+v: %v", c, written, read, err)
		}
	}
}
