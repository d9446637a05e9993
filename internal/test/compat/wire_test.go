package compat

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/wire"
)

var testSignature = wire.Signature{
	{Name: "fc.weight", Shape: []int{2, 1}, DType: wire.Float32},
	{Name: "fc.bias", Shape: []int{1}, DType: wire.Float32},
}

func testFormat() wire.Format {
	return wire.Format{Run: wire.RunHash("digits-lab"), Signature: testSignature.Hash(), Params: testSignature.Params()}
}

// fragmentFormat is the format of the packets that carry data of a fragment.
var fragmentFormat = wire.Format{Params: 1 << 16, Fragments: true}

// fourthPackets are the values of the packets that the fourth release added. They have wire version 4.
func fourthPackets() map[string]wire.Packet {
	batch := protocol.Contribution{
		Portion: protocol.Portion{First: 2, Count: 3, Of: 8}, Spare: true, Peers: 5, Span: 2,
		Layout: protocol.Layout{MicroBatches: 4, Rows: 32, Splits: true}, Cost: protocol.Cost{Fixed: 7, Work: 9},
	}
	return map[string]wire.Packet{
		"estimate-portion": wire.Frame{Message: consensus.Estimate{
			Seq: 1, Params: []float32{1, -2, 3.5}, Position: 2.5, Batch: batch,
		}},
		"fragment-portion": wire.Frame{Message: consensus.Fragment{
			Kind: protocol.FragmentStatus, Phase: 2, Position: 2.5, Batch: batch,
		}},
		"progress-coverage": wire.Frame{Message: consensus.Progress{
			Stage: protocol.StageTraining, Coverage: protocol.Coverage{Samples: 4800, Key: 7, Parts: 10, Missing: "\xf0\x03"},
		}},
		"agreement": wire.Frame{Message: consensus.Agreement{
			Activity: 1, Peers: []protocol.PeerState{{Peer: "a", Standing: protocol.Confirmed}},
			Final: &protocol.Final{
				Total: 600, Shortfall: 2, StoppedAt: 5, Source: "a", Contributors: []consensus.Peer{"a", "b"},
				Parts: []uint64{3, 4}, Hash: protocol.HashOf([]uint64{3, 4}),
			},
		}},
	}
}

// thirdPackets are the values of the packets that the third release added.
func thirdPackets() map[string]wire.Packet {
	return map[string]wire.Packet{
		"decoded": wire.Frame{Message: consensus.Decoded{Round: 1, Model: 2, Partitions: 3, Chosen: 5, Seq: 4}},
		"progress": wire.Frame{Message: consensus.Progress{
			Stage: 4, Position: 1.5, Total: 2, Follows: true, Awaits: 3, Steps: 4, StepTime: 5, Throughput: 6, Rate: 0.5,
			Gain: 2, Source: "12D3KooW", Hash: 7, Agreed: 8, Wants: "b", Sketch: []byte{9, 10},
		}},
		"lineage": wire.Frame{Message: consensus.Lineage{
			ID: 1, Length: 2, Steps: 3, Tolerance: 4, Signs: 5, Rate: 6, Position: 7.5, Opening: true, Solitary: true,
			Final: true,
		}},
		"fragment-status": wire.Frame{Message: consensus.Fragment{
			Seq: 1, Kind: protocol.FragmentStatus, Phase: 2, Compact: true,
		}},
		"hello-words": wire.Hello{
			Version: 3, Software: "0.3.0", Name: "lab-pc", RunName: "digits-lab", Signature: testSignature,
			Recipe: "recipe=" + wire.RecipeWeighted + " " + wire.Balance("samples"),
			Habits: strings.Join([]string{
				wire.KeepsLineage, wire.Samples(2000), wire.HalfHash("ab", false), wire.HalfHash("cd", true),
			}, " "),
			Member: []byte{1, 2},
		},
	}
}

// secondPackets are the values of the packets that the second release added.
func secondPackets() map[string]wire.Packet {
	return map[string]wire.Packet{
		"fragment": wire.Frame{Age: 7, Message: consensus.Fragment{
			Seq: 1, Kind: 2, ID: 4, Index: 5, Phase: 3, Round: 6, Steps: 7, StepTime: 8, Loss: 0.5, Gain: 2,
			Behind: true, Share: 0.25,
		}},
		"details": wire.Details{
			StepRate: 8, Figures: []wire.Figure{{Name: "eval/loss", Value: 0.5}}, Warnings: []uint16{103},
			Links: []wire.Link{{Peer: wire.ShortID("a"), Path: 3, Straggler: true, Averaged: 1, Fresh: 0.5, Influence: 0.25}},
		},
	}
}

// firstPackets are the values of the packets of the first release.
func firstPackets() map[string]wire.Packet {
	f := testFormat()
	return map[string]wire.Packet{
		"estimate": wire.Frame{Age: 7, Replace: true, Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Steps: 4, StepTime: 5, Degree: 6, Loss: 0.5, Params: []float32{1, -2, 3.5},
		}},
		"estimate-extra": wire.Frame{Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Steps: 4, StepTime: 5, Degree: 6, Loss: 0.5, Work: 7, Base: 8, Answer: 9,
			Weight: 0.75, Last: true, Params: []float32{1, -2, 3.5}, Extra: []float32{-0.5, 0.25, 2},
		}},
		"estimate-frame": wire.Frame{Replace: true, Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Work: 7, Base: 2, Frame: []byte{0xff, 1, 2, 3, 4}, Extra: []float32{1, 2, 3},
		}},
		"established": wire.Frame{Message: consensus.Established{Epoch: 1, Cycle: 2, Round: 3, U: "a", V: "b"}},
		"intent":      wire.Frame{Age: 9, Message: consensus.Intent{Epoch: 1, Round: 2, Include: true}},
		"degree":      wire.Frame{Message: consensus.Degree{Epoch: 1, Round: 2, Active: 3}},
		"done":        wire.Frame{Message: consensus.Done{Epoch: 1, Round: 2, Peer: "12D3KooW", Gone: true}},
		"speed":       wire.Frame{Message: consensus.Speed{Epoch: 1, Peer: "12D3KooW", Version: 2, StepTime: 3}},
		"leases": wire.Frame{Message: consensus.Leases{
			Epoch: 1, Pass: 2, List: []consensus.Lease{{Shard: 3, Issued: 4, Holder: "12D3KooW", Done: 5}, {Shard: 6}},
		}},
		"hello": wire.Hello{
			Version: 3, Software: "0.1.0", Name: "lab-pc", RunName: "digits-lab", Signature: testSignature,
			Initial: wire.ParamsHash([]float32{1, 2, 3}), Recipe: "quorum", Habits: "train.lr=0.1", Epoch: 11,
			Member: []byte{1, 2},
		},
		"welcome":   wire.Welcome{},
		"refuse":    wire.Refuse{Code: wire.CodeModel, Text: "layer 3 differs"},
		"ping":      wire.Ping{Nonce: 1},
		"pong":      wire.Pong{Nonce: 2},
		"ack":       wire.Ack{Seq: 3},
		"nack":      wire.Ack{Seq: 3, Reason: wire.NaN},
		"bye":       wire.Bye{Text: "leaving"},
		"challenge": wire.Challenge{Nonce: [wire.NonceSize]byte{1, 2, 31: 32}},
		"proof":     wire.Proof{Code: [wire.NonceSize]byte{3, 4, 31: 33}},
		"summary": wire.Summary{
			Run: f.Run, Name: "lab-pc", State: wire.Straggling, Epoch: 1, Round: 2, Steps: 3, StepTime: 4, Loss: 0.25,
			Accuracy: -1, Waiting: 0.125, Distance: 2, Ages: []wire.Age{{Peer: wire.ShortID("a"), Age: 90 * time.Millisecond}},
		},
		"announce": wire.Announce{Member: []byte{1, 2, 3}, Age: 90 * time.Millisecond, Doubt: true},
		"member": wire.Member{
			Run: f.Run, Incarnation: 5, Beat: 6, Leaving: true, Name: "lab-pc", Addrs: []string{"/ip4/1.2.3.4/tcp/1"},
		},
		"ask":      wire.Ask{Round: 1},
		"offer":    wire.Offer{Wait: 2, Snapshots: []wire.Snapshot{{Origin: "12D3KooW", Seq: 3, Round: 4, Steps: 5}}},
		"take":     wire.Take{Origin: "12D3KooW", Seq: 3},
		"contents": wire.Contents{Ranges: f.Hashes([]float32{1, -2, 3.5})},
		"fetch":    wire.Fetch{Number: 0},
		"range":    wire.Range{Number: 0, Values: []float32{1, -2, 3.5}},
	}
}

// TestWireVersion3 checks both directions. Unlike the golden files of package wire, these have no rewrite flag.
func TestWireVersion3(t *testing.T) {
	t.Parallel()
	checkPackets(t, first, testFormat(), firstPackets())
	checkPackets(t, second, testFormat(), secondPackets())
	checkPackets(t, third, testFormat(), thirdPackets())
	checkPackets(t, third, fragmentFormat, map[string]wire.Packet{
		"fragment-missing": wire.Frame{Message: consensus.Fragment{
			Seq: 1, Kind: protocol.FragmentMissing, ID: 4, Phase: 2, Data: []byte{1},
		}},
	})
}

func TestWireVersion4(t *testing.T) {
	t.Parallel()
	checkPackets(t, fourth, testFormat(), fourthPackets())
}

// A compressor has choices, so only the decoding of a compressed answer is fixed.
func TestCompressedAnswerDecodes(t *testing.T) {
	t.Parallel()
	want := wire.Frame{Message: consensus.Fragment{
		Seq: 1, Kind: protocol.FragmentAnswer, ID: 4, Phase: 2, Data: bytes.Repeat([]byte{0, 0, 0, 1, 0, 2, 0, 1}, 64),
	}}
	got, err := fragmentFormat.Decode(releasedPacket(t, third, "fragment-compressed"))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, want)
	}
}

func releasedPacket(t *testing.T, release, name string) []byte {
	t.Helper()
	packet, err := hex.DecodeString(strings.ReplaceAll(read(t, "testdata", release, "wire", name+".hex"), "\n", ""))
	check(t, err)
	return packet
}

func checkPackets(t *testing.T, release string, format wire.Format, packets map[string]wire.Packet) {
	for name, packet := range packets {
		t.Run(name, func(t *testing.T) {
			released := releasedPacket(t, release, name)
			if got, err := format.Decode(released); err != nil || !reflect.DeepEqual(got, packet) {
				t.Errorf("decoded %+v, %v, want %+v", got, err, packet)
			}
			if got, err := format.Append(nil, packet); err != nil || !bytes.Equal(got, released) {
				t.Errorf("encoded %x, %v, want %x", got, err, released)
			}
		})
	}
}
