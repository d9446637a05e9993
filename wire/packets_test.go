package wire

import (
	"math"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

var testSignature = Signature{
	{Name: "fc.weight", Shape: []int{2, 1}, DType: Float32},
	{Name: "fc.bias", Shape: []int{1}, DType: Float32},
}

func testFormat() Format {
	return Format{Run: RunHash("digits-lab"), Signature: testSignature.Hash(), Params: testSignature.Params()}
}

// testPackets are one packet of every kind, with every field set, under the name of its golden vector.
func testPackets() map[string]Packet {
	f := testFormat()
	return map[string]Packet{
		"estimate": Frame{Age: 7, Replace: true, Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Steps: 4, StepTime: 5, Degree: 6, Loss: 0.5, Params: []float32{1, -2, 3.5},
		}},
		"estimate-extra": Frame{Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Steps: 4, StepTime: 5, Degree: 6, Loss: 0.5, Work: 7, Base: 8, Answer: 9,
			Weight: 0.75, Last: true, Params: []float32{1, -2, 3.5}, Extra: []float32{-0.5, 0.25, 2},
		}},
		"estimate-frame": Frame{Replace: true, Message: consensus.Estimate{
			Epoch: 1, Round: 2, Seq: 3, Work: 7, Base: 2, Frame: []byte{0xff, 1, 2, 3, 4}, Extra: []float32{1, 2, 3},
		}},
		"established":       Frame{Message: consensus.Established{Epoch: 1, Cycle: 2, Round: 3, U: "a", V: "b"}},
		"intent":            Frame{Age: 9, Message: consensus.Intent{Epoch: 1, Round: 2, Include: true}},
		"degree":            Frame{Message: consensus.Degree{Epoch: 1, Round: 2, Active: 3}},
		"estimate-position": Frame{Message: consensus.Estimate{Seq: 1, Params: []float32{1, -2, 3.5}, Position: 2.5}},
		"fragment-position": Frame{Message: consensus.Fragment{Kind: 2, Phase: 2, Position: 2.5}},
		"agreement-empty":   Frame{Message: consensus.Agreement{Activity: 1}},
		"agreement": Frame{Message: consensus.Agreement{
			Activity: 1, Peers: []protocol.PeerState{{Peer: "a", Standing: protocol.Confirmed}},
			Final: &protocol.Final{
				Total: 600, Shortfall: 2, Source: "a", Contributors: []consensus.Peer{"a", "b"},
				Parts: []uint64{3, 4}, Hash: protocol.HashOf([]uint64{3, 4}),
			},
		}},
		"decoded": Frame{Message: consensus.Decoded{Round: 1, Model: 2, Partitions: 3, Chosen: 5, Seq: 4}},
		"done":    Frame{Message: consensus.Done{Epoch: 1, Round: 2, Peer: "12D3KooW", Gone: true}},
		"speed":   Frame{Message: consensus.Speed{Epoch: 1, Peer: "12D3KooW", Version: 2, StepTime: 3}},
		"leases": Frame{Message: consensus.Leases{
			Epoch: 1, Pass: 2, List: []consensus.Lease{{Shard: 3, Issued: 4, Holder: "12D3KooW", Done: 5}, {Shard: 6}},
		}},
		"progress": Frame{Message: consensus.Progress{
			Stage: 4, Position: 1.5, Total: 2, Follows: true, Awaits: 3, Steps: 4, StepTime: 5, Throughput: 6, Rate: 0.5,
			Gain: 2, Source: "12D3KooW", Hash: 7, Agreed: 8, Wants: "b", Sketch: []byte{9, 10},
		}},
		"lineage": Frame{Message: consensus.Lineage{
			ID: 1, Length: 2, Steps: 3, Tolerance: 4, Signs: 5, Rate: 6, Position: 7.5, Opening: true, Solitary: true,
			Final: true,
		}},
		"fragment": Frame{Age: 7, Message: consensus.Fragment{
			Seq: 1, Kind: 2, ID: 4, Index: 5, Phase: 3, Round: 6, Steps: 7, StepTime: 8, Loss: 0.5, Gain: 2,
			Behind: true, Share: 0.25,
		}},
		"hello": Hello{
			Version: Version, Software: "0.1.0", Name: "lab-pc", RunName: "digits-lab", Signature: testSignature,
			Initial: ParamsHash([]float32{1, 2, 3}), Recipe: "quorum", Habits: "train.lr=0.1", Epoch: 11,
			Member: []byte{1, 2},
		},
		"welcome":   Welcome{},
		"refuse":    Refuse{Code: CodeModel, Text: "layer 3 differs"},
		"ping":      Ping{Nonce: 1},
		"pong":      Pong{Nonce: 2},
		"ack":       Ack{Seq: 3},
		"nack":      Ack{Seq: 3, Reason: NaN},
		"bye":       Bye{Text: "leaving"},
		"challenge": Challenge{Nonce: [NonceSize]byte{1, 2, 31: 32}},
		"proof":     Proof{Code: [NonceSize]byte{3, 4, 31: 33}},
		"summary": Summary{
			Run: f.Run, Name: "lab-pc", State: Straggling, Epoch: 1, Round: 2, Steps: 3, StepTime: 4, Loss: 0.25,
			Accuracy: -1, Waiting: 0.125, Distance: 2, Ages: []Age{{Peer: ShortID("a"), Age: 90 * time.Millisecond}},
		},
		"details": Details{
			StepRate: 8, Figures: []Figure{{Name: "eval/loss", Value: 0.5}}, Warnings: []uint16{103},
			Links: []Link{{Peer: ShortID("a"), Path: 3, Straggler: true, Averaged: 1, Fresh: 0.5, Influence: 0.25}},
		},
		"announce": Announce{Member: []byte{1, 2, 3}, Age: 90 * time.Millisecond, Doubt: true},
		"member": Member{
			Run: f.Run, Incarnation: 5, Beat: 6, Leaving: true, Name: "lab-pc", Addrs: []string{"/ip4/1.2.3.4/tcp/1"},
		},
		"ask":      Ask{Round: 1},
		"offer":    Offer{Wait: 2, Snapshots: []Snapshot{{Origin: "12D3KooW", Seq: 3, Round: 4, Steps: 5}}},
		"take":     Take{Origin: "12D3KooW", Seq: 3},
		"contents": Contents{Ranges: f.Hashes([]float32{1, -2, 3.5})},
		"fetch":    Fetch{Number: 0},
		"range":    Range{Number: 0, Values: []float32{1, -2, 3.5}},
	}
}

// brokenPackets each break one limit of what may be encoded.
func brokenPackets() map[string]Packet {
	long := strings.Repeat("x", MaxText+1)
	nan := float32(0)
	nan /= nan
	three := []float32{1, 2, 3}
	return map[string]Packet{
		"name too long":        Member{Name: long},
		"text too long":        Bye{Text: long},
		"control character":    Bye{Text: "\x1b[31m"},
		"not UTF-8":            Bye{Text: "\xff"},
		"too many addresses":   Member{Addrs: make([]string, MaxAddresses+1)},
		"address too long":     Member{Addrs: []string{long}},
		"sealed too long":      Announce{Member: make([]byte, MaxSealed+1)},
		"too many ages":        Summary{Ages: make([]Age, MaxAges+1)},
		"too many figures":     Details{Figures: make([]Figure, MaxFigures+1)},
		"figure not finite":    Details{Figures: []Figure{{Name: "a", Value: nan}}},
		"loss not finite":      Summary{Loss: nan},
		"too many tensors":     Hello{Signature: make(Signature, MaxTensors+1)},
		"too many dimensions":  Hello{Signature: Signature{{Name: "w", Shape: make([]int, MaxDims+1)}}},
		"dimension 0":          Hello{Signature: Signature{{Name: "w", Shape: []int{3, 0}}}},
		"dimension negative":   Hello{Signature: Signature{{Name: "w", Shape: []int{-1}}}},
		"tensor too big":       Hello{Signature: Signature{{Name: "w", Shape: []int{1 << 20, 1 << 20}}}},
		"too few parameters":   Frame{Message: consensus.Estimate{Params: []float32{1, 2}}},
		"too many parameters":  Frame{Message: consensus.Estimate{Params: []float32{1, 2, 3, 4}}},
		"estimate's loss":      Frame{Message: consensus.Estimate{Loss: nan, Params: []float32{1, 2, 3}}},
		"degree negative":      Frame{Message: consensus.Degree{Active: -1}},
		"degree too high":      Frame{Message: consensus.Estimate{Params: three, Degree: maxDegree + 1}},
		"work negative":        Frame{Message: consensus.Estimate{Params: three, Work: -1}},
		"weight negative":      Frame{Message: consensus.Estimate{Params: three, Weight: -0.5}},
		"weight not a number":  Frame{Message: consensus.Estimate{Params: three, Weight: math.NaN()}},
		"weight infinite":      Frame{Message: consensus.Estimate{Params: three, Weight: math.Inf(1)}},
		"extra too short":      Frame{Message: consensus.Estimate{Params: three, Extra: three[:1]}},
		"extra with a frame":   Frame{Message: consensus.Estimate{Frame: []byte{1}, Extra: three[:1]}},
		"neither":              Frame{Message: consensus.Estimate{Frame: []byte{}}},
		"frame and parameters": Frame{Message: consensus.Estimate{Params: three, Frame: []byte{1}}},
		"frame too long":       Frame{Message: consensus.Estimate{Frame: make([]byte, 8*3+1024+1)}},
		"speed of a long name": Frame{Message: consensus.Speed{Peer: consensus.Peer(long)}},
		"long sketch":          Frame{Message: consensus.Progress{Sketch: make([]byte, 513)}},
		"negative position":    Frame{Message: consensus.Progress{Position: -1}},
		"too many leases":      Frame{Message: consensus.Leases{List: make([]consensus.Lease, consensus.MaxLeases+1)}},
		"shard too high":       Frame{Message: consensus.Leases{List: []consensus.Lease{{Shard: consensus.MaxShards}}}},
		"peer's name too long": Frame{Message: consensus.Done{Peer: consensus.Peer(long)}},
		"range too short":      Range{Values: three[:2]},
		"range not there":      Range{Number: 1, Values: three},
		"fetch of no range":    Fetch{Number: -1},
		"too many snapshots":   Offer{Snapshots: make([]Snapshot, MaxSnapshots+1)},
		"contents of nothing":  Contents{},
		"hello too long":       Hello{Signature: manyTensors(MaxTensors, MaxText)},
	}
}

func manyTensors(n, name int) Signature {
	s := make(Signature, n)
	for i := range s {
		s[i] = Tensor{Name: strings.Repeat("n", name), Shape: []int{1}}
	}
	return s
}
