package wire

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestOnlyAnOlderAgentWithAClockMustUpgrade(t *testing.T) {
	current := Hello{Name: "new", Habits: KeepsClock + " " + CarriesPosition}
	for habits, refused := range map[string]bool{
		KeepsClock: true, current.Habits: false, "train.goal=better": false, "": false,
	} {
		other := Hello{Name: "old", Habits: habits}
		for _, refusal := range []*Refuse{Compare(current, other), Compare(other, current)} {
			advised := refusal != nil && strings.Contains(refusal.Text, "upgrade starling on old")
			if (refusal != nil) != refused || advised != refused {
				t.Errorf("habits %q: %v", habits, refusal)
			}
		}
	}
}

// clockPacket writes a frame by the tables of docs/reference/PROTOCOL.md.
func clockPacket(version, number byte, fields ...any) []byte {
	f := testFormat()
	return twinPacket(version, number, append([]any{f.Run, f.Signature, uint64(0), false}, fields...))
}

func estimatePacket(version byte, position ...any) []byte {
	fields := []any{make([]byte, 5*8+3*4+3*8), codecDense, uint64(12), uint64(0), false}
	return clockPacket(version, 1, slices.Concat(fields, position, []any{[]float32{1, 2, 3}})...)
}

var unshared = make([]byte, 46)

func portionPacket(first, count, of uint32) []byte {
	return estimatePacket(4, 1.0, first, count, of, uint32(4), uint32(32), true, uint64(7), uint64(9), true,
		uint32(5), uint32(2))
}

func TestPacketsOfVersion4AreAsSpecified(t *testing.T) {
	final := &protocol.Final{
		Total: 2, Shortfall: 1, StoppedAt: 3, Source: "b", Contributors: []consensus.Peer{"c"},
		Parts: []uint64{7}, Hash: protocol.HashOf([]uint64{7}),
	}
	for _, c := range []struct {
		message consensus.Message
		packet  []byte
	}{
		{consensus.Estimate{Params: []float32{1, 2, 3}}, estimatePacket(3)},
		{consensus.Estimate{Params: []float32{1, 2, 3}, Position: 0.1}, estimatePacket(4, 0.1, unshared)},
		{
			consensus.Estimate{Params: []float32{1, 2, 3}, Position: 1, Batch: protocol.Contribution{
				Portion: protocol.Portion{First: 2, Count: 3, Of: 8}, Spare: true, Peers: 5, Span: 2,
				Layout: protocol.Layout{MicroBatches: 4, Rows: 32, Splits: true},
				Cost:   protocol.Cost{Fixed: 7, Work: 9},
			}},
			portionPacket(2, 3, 8),
		},
		{
			consensus.Agreement{Activity: 9, Peers: []protocol.PeerState{{Peer: "a", Standing: 5}}, Final: final},
			clockPacket(4, 12, uint64(9), uint16(1), "a", byte(5), true, uint64(2), uint64(1), uint64(3), "b", []string{"c"},
				uint16(1), uint64(7)),
		},
	} {
		got, err := testFormat().Append(nil, Frame{Message: c.message})
		if err != nil || !bytes.Equal(got, c.packet) {
			t.Errorf("%v encodes to %x, %v; want %x", c.message, got, err, c.packet)
		}
		if _, bulk := consensus.Bulk(c.message); bulk && BulkSize(c.message) != len(c.packet) {
			t.Errorf("%v has %d bytes, not %d", c.message, len(c.packet), BulkSize(c.message))
		}
	}
}

func TestMalformedPacketsOfVersion4AreRefused(t *testing.T) {
	for name, packet := range map[string][]byte{
		"no position":              estimatePacket(4),
		"a position of 0":          estimatePacket(4, 0.0, unshared),
		"a negative position":      estimatePacket(4, -1.0, unshared),
		"NaN":                      estimatePacket(4, math.NaN(), unshared),
		"no portion":               estimatePacket(4, 1.0),
		"a portion past the end":   portionPacket(6, 3, 8),
		"a portion of no batch":    portionPacket(0, 1, 0),
		"too many micro-batches":   portionPacket(0, 1, protocol.MaxMicroBatches+1),
		"too many rows":            estimatePacket(4, 1.0, unshared[:16], uint32(protocol.MaxRows+1), unshared[20:]),
		"negative fixed time":      estimatePacket(4, 1.0, unshared[:21], uint64(1<<63), unshared[29:]),
		"negative time of a batch": estimatePacket(4, 1.0, unshared[:29], uint64(1<<63), unshared[37:]),
		"splits is not a bool":     estimatePacket(4, 1.0, unshared[:20], []byte{2}, unshared[21:]),
		"a position in version 3":  estimatePacket(3, 1.0),
		"version 5":                estimatePacket(5, 1.0),
		"an intent":                clockPacket(4, 3, uint64(0), uint64(0), false),
		"an agreement of 3":        clockPacket(3, 12, uint64(0), uint16(0), false),
		"too many peers":           clockPacket(4, 12, uint64(0), uint16(protocol.MaxListed+1)),
		"half a record":            clockPacket(4, 12, uint64(0), uint16(0), true, uint64(1)),
	} {
		got, err := testFormat().Decode(packet)
		if _, refused := errors.AsType[*Error](err); !refused {
			t.Errorf("%s: decoded %v, %v", name, got, err)
		}
	}
}

func TestTheLargestAgreementFits(t *testing.T) {
	name := consensus.Peer(strings.Repeat("n", MaxName))
	packet, err := testFormat().Append(nil, Frame{Message: consensus.Agreement{
		Peers: slices.Repeat([]protocol.PeerState{{Peer: name}}, protocol.MaxListed),
		Final: &protocol.Final{
			Source: name, Contributors: slices.Repeat([]consensus.Peer{name}, protocol.MaxListed),
			Parts: make([]uint64, protocol.MaxFragments),
		},
	}})
	if err == nil {
		_, err = testFormat().Decode(packet)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestOnlyPartsHaveDataBesideWholeModels(t *testing.T) {
	for _, parts := range []bool{false, true} {
		for kind := protocol.FragmentAsk; kind <= protocol.FragmentMissing; kind++ {
			f := testFormat()
			f.Parts = parts
			message := consensus.Fragment{Kind: kind, Phase: protocol.PhaseFinishing, Data: []byte{1}, Position: 1}
			packet, err := f.Append(nil, Frame{Message: message})
			if err == nil {
				_, err = f.Decode(packet)
			}
			if allowed := parts && kind == protocol.FragmentPart; (err == nil) != allowed {
				t.Errorf("kind %d with Parts %t: %v", kind, parts, err)
			}
		}
	}
}

func TestAPortionTravelsOnlyWithAPosition(t *testing.T) {
	batch := protocol.Contribution{Portion: protocol.Portion{First: 6, Count: 2, Of: 8}, Cost: protocol.Cost{Work: 5}}
	for position, want := range map[float64]protocol.Contribution{0: {}, 1: batch} {
		sent := consensus.Estimate{Params: []float32{1, 2, 3}, Position: position, Batch: batch}
		packet, err := testFormat().Append(nil, Frame{Message: sent})
		if err != nil {
			t.Fatal(err)
		}
		got, err := testFormat().Decode(packet)
		if err != nil || got.(Frame).Message.(consensus.Estimate).Batch != want {
			t.Errorf("position %v: decoded %v, %v", position, got, err)
		}
	}
}

func TestAStatusCarriesAContribution(t *testing.T) {
	batch := protocol.Contribution{
		Portion: protocol.Portion{First: 6, Count: 2, Of: 8}, Layout: protocol.Layout{MicroBatches: 8}, Spare: true,
	}
	sent := consensus.Fragment{Kind: protocol.FragmentStatus, Phase: protocol.PhaseTraining, Position: 3, Batch: batch}
	packet, err := testFormat().Append(nil, Frame{Message: sent})
	if err != nil {
		t.Fatal(err)
	}
	got, err := testFormat().Decode(packet)
	if err != nil || got.(Frame).Message.String() != sent.String() {
		t.Errorf("decoded %v, %v", got, err)
	}
}
