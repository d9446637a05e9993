package wire

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// compactAnswer returns an answer whose bytes are below a bound.
func compactAnswer(r *rand.Rand, size, bound int) consensus.Fragment {
	m := consensus.Fragment{Kind: protocol.FragmentAnswer, Phase: protocol.PhaseTraining, Compact: true}
	for range size {
		m.Data = append(m.Data, byte(r.IntN(bound)))
	}
	return m
}

func TestCompactAnswersArriveAsTheyWereSent(t *testing.T) {
	f, r := Format{Params: 100e6, Fragments: true}, rand.New(rand.NewPCG(1, 1))
	var stream bytes.Buffer
	writer, reader := NewWriter(&stream, f), NewReader(&stream, f)
	for _, size := range []int{1, 11, 129, 5000, huffmanBlock, huffmanBlock + 1, 196_000} {
		for _, bound := range []int{1, 4, 256} {
			m := compactAnswer(r, size, bound)
			n, err := writer.Write(Frame{Message: m})
			if err != nil || n != SentSize(m) || n > BulkSize(m) || bound == 4 && size > 1000 && n > BulkSize(m)/3 {
				t.Errorf("%d bytes below %d: wrote %d, error %v", size, bound, n, err)
			}
			m.Compact = false
			if got, _, err := reader.Next(); err != nil || !reflect.DeepEqual(got, Frame{Message: m}) {
				t.Errorf("%d bytes below %d have changed: error %v", size, bound, err)
			}
		}
	}
}

func TestACompactAnswerCannotExceedItsFragment(t *testing.T) {
	f := Format{Params: 1e6, Fragments: true}
	limit := len(fullFragment(f, protocol.FragmentAnswer, 0).Data)
	for size, fits := range map[int]bool{limit: true, limit + 1: false, 4 * limit: false} {
		b, err := f.Append(nil, Frame{Message: compactAnswer(rand.New(rand.NewPCG(1, 2)), size, 2)})
		if err != nil {
			t.Fatal(err)
		}
		n, err := decodeCounting(f, b)
		if bad, _ := errors.AsType[*Error](err); fits != (err == nil) || !fits && bad.Lost || n > limit+3*chunkSize {
			t.Errorf("%d bytes where %d fit: error %v after allocating %d", size, limit, err, n)
		}
	}
}

// A released agent accepts 0 and 1 in the byte of the flags, and ignores it in a status.
func TestAStatusAnnouncesCompactMessagesInAWayThatReleasedAgentsAccept(t *testing.T) {
	f := Format{Params: 1e6, Fragments: true}
	m := consensus.Fragment{Kind: protocol.FragmentStatus, Phase: protocol.PhaseTraining, Compact: true}
	b := mustAppend(t, f, m)
	if got, err := f.Decode(b); b[flagsAt] != 1 || err != nil || !reflect.DeepEqual(got, Frame{Message: m}) {
		t.Errorf("flags %#x decode as %v, error %v", b[flagsAt], got, err)
	}
}

func FuzzHuffman(f *testing.F) {
	const limit = 3000
	for _, bound := range []int{2, 40} {
		m := compactAnswer(rand.New(rand.NewPCG(1, 3)), limit, bound)
		f.Add(new(huffman).compress(Frame{Message: m}).(Frame).Message.(consensus.Fragment).Data)
	}
	f.Add([]byte{2, 0, 2, 0, 7, 7, 1, 0})
	f.Fuzz(func(t *testing.T, coded []byte) {
		room := make([]byte, 2*limit)
		data, err := new(huffman).expand(room[:0], coded, limit)
		if len(data) > min(limit, maxExpansion*len(coded)) || err != nil && data != nil ||
			!bytes.Equal(room[limit:], make([]byte, limit)) {
			t.Fatalf("%d bytes expand to %d: error %v", len(coded), len(data), err)
		}
	})
}
