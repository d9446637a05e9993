package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

const flagsAt = headerSize + fragmentMeta - 5

// fullFragment returns a message with the longest valid data.
func fullFragment(f Format, k protocol.FragmentKind, index int) consensus.Fragment {
	m := consensus.Fragment{Kind: k, Seq: 9, Index: index, Phase: protocol.PhaseTraining}
	for i := range fragment.NewLayout(f.Params).MaxData(k, index) {
		m.Data = append(m.Data, byte(i%251))
	}
	return m
}

func mustAppend(t testing.TB, f Format, m consensus.Message) []byte {
	t.Helper()
	var b bytes.Buffer
	if n, err := NewWriter(&b, f).Write(Frame{Message: m}); err != nil || n != BulkSize(m) {
		t.Fatalf("wrote %d of %d bytes: %v", n, BulkSize(m), err)
	}
	return b.Bytes()
}

func packetHeader(k kind, length int) []byte {
	return binary.LittleEndian.AppendUint64(append([]byte("STRL"), Version, byte(k), 0, 0), uint64(length))
}

// decodeCounting returns the bytes that decoding allocates, and its error.
func decodeCounting(f Format, b []byte) (int, error) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := f.Decode(b)
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc), err
}

func TestFragmentLengths(t *testing.T) {
	for _, params := range []int{1, 257, 10_000_001} {
		f := Format{Params: params, Fragments: true}
		for k := protocol.FragmentStatus; k <= protocol.FragmentMissing; k++ {
			for _, index := range []int{0, fragment.NewLayout(params).Count - 1} {
				m := fullFragment(f, k, index)
				b := mustAppend(t, f, m)
				if got, err := f.Decode(b); err != nil || !reflect.DeepEqual(got, Frame{Message: m}) {
					t.Errorf("%d parameters, kind %d, index %d changed: error %v", params, k, index, err)
				}
				m.Data = append(m.Data, 0)
				longer := b[headerSize : len(b)-checksumSize+1]
				_, encoding := f.Append(nil, Frame{Message: m})
				_, decoding := f.Decode(seal(append(packetHeader(kindFragment, len(longer)), longer...)))
				if encoding == nil || decoding == nil {
					t.Errorf("%d parameters, kind %d, one byte too many: errors %v and %v", params, k, encoding, decoding)
				}
			}
		}
	}
}

func TestBadFragmentsAreSkipped(t *testing.T) {
	f := Format{Params: 10e6, Fragments: true}
	m := fullFragment(f, protocol.FragmentPart, 0)
	m.Share = math.MaxFloat32
	const kindAt = headerSize + 41 + 8
	for name, test := range map[string]struct {
		at     int
		value  byte
		reason Reason
	}{
		"run":           {headerSize, 1, Token},
		"unknown kind":  {kindAt, 0, Schema},
		"kind too long": {kindAt, byte(protocol.FragmentAsk), Size},
		"index":         {kindAt + 9, 200, Size},
		"phase":         {kindAt + 13, 4, Schema},
		"gain":          {kindAt + 45, 0x3f, Schema},
		"flags":         {flagsAt, 4, Schema},
		"share":         {headerSize + fragmentMeta - 2, 0xff, NaN},
	} {
		b := mustAppend(t, f, m)
		b[test.at] = test.value
		n, err := decodeCounting(f, seal(b[:len(b)-checksumSize]))
		bad, ok := errors.AsType[*Error](err)
		if !ok || bad.Reason != test.reason || bad.Lost || bad.Seq != m.Seq || n > 2*chunkSize {
			t.Errorf("%s: error %#v after allocating %d bytes", name, err, n)
		}
	}
}

func TestHeaderAloneRefuses(t *testing.T) {
	for k, length := range map[kind]int{kindEstimate: 1e9, kindRange: 1e6, kindContents: 100, kindFragment: 20e6} {
		_, err := Format{Params: 1e9, Fragments: true}.Decode(packetHeader(k, length))
		if bad, ok := errors.AsType[*Error](err); !ok || !bad.Lost {
			t.Errorf("kind %d: error %v", k, err)
		}
	}
}

func TestPayloadsAreAllocatedOnce(t *testing.T) {
	for _, m := range []consensus.Message{
		consensus.Estimate{Params: make([]float32, 4e6)},
		consensus.Estimate{Frame: make([]byte, 4e6)},
		fullFragment(Format{Params: 4e6}, protocol.FragmentPart, 0),
	} {
		f := Format{Params: 4e6}
		_, f.Fragments = m.(consensus.Fragment)
		if n, err := decodeCounting(f, mustAppend(t, f, m)); err != nil || n > BulkSize(m)+3*chunkSize {
			t.Errorf("%T of %d bytes allocated %d: error %v", m, BulkSize(m), n, err)
		}
	}
}

func TestTrickleMismatchIsExplained(t *testing.T) {
	trickle := Hello{Name: "new", Recipe: "recipe=" + RecipeTrickle + " mix=x"}
	other := Hello{Name: "lab-pc", Software: "0.1", Recipe: "recipe=auto mix=x"}
	if got := Compare(trickle, other); got.Code != CodeRecipe || !strings.Contains(got.Text, "upgrade lab-pc,") {
		t.Errorf("%+v", got)
	}
	// An agent that has the recipe is not told to upgrade.
	want := "new exchanges fragments (recipe trickle) and this agent exchanges whole models: give both the same " +
		"train.compress and train.recipe"
	if got := Compare(other, trickle); got.Text != want {
		t.Errorf("%+v", got)
	}
	other.Recipe = "recipe=pulse mix=x"
	if got := Compare(other, trickle); got.Text != "new has recipe trickle (here pulse): give both the same" {
		t.Errorf("%+v", got)
	}
}

func FuzzFragment(f *testing.F) {
	format := Format{Params: 300, Fragments: true}
	for k := protocol.FragmentStatus; k <= protocol.FragmentMissing; k++ {
		m := fullFragment(format, k, 1)
		for _, m.Compact = range []bool{false, true} {
			b := mustAppend(f, format, m)
			f.Add(b[headerSize : len(b)-checksumSize])
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		b := seal(append(packetHeader(kindFragment, len(body)), body...))
		packet, err := format.Decode(b)
		if _, refused := errors.AsType[*Error](err); refused {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		m := packet.(Frame).Message.(consensus.Fragment)
		if len(m.Data) > fragment.NewLayout(format.Params).MaxLength(m) {
			t.Fatalf("accepted %v", m)
		}
		if m.Kind != protocol.FragmentAnswer || b[flagsAt]&flagCompact == 0 { // a compressor has choices
			checkCanonical(t, format, packet, b)
		}
	})
}
