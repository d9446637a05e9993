package shard

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// testHost is peer b of six. It records what it floods.
type testHost struct{ flooded []protocol.Message }

var members = []protocol.Peer{"a", "b", "c", "d", "e", "f"}

func (*testHost) Self() protocol.Peer                         { return "b" }
func (*testHost) Now() protocol.Time                          { return 0 }
func (*testHost) Emit(protocol.Effect)                        {}
func (h *testHost) Flood(m protocol.Message, _ protocol.Peer) { h.flooded = append(h.flooded, m) }
func (*testHost) Membership() protocol.Rewired {
	return protocol.Rewired{Members: members, Roster: protocol.NewRoster(members, nil)}
}

func TestPeerWithoutStateCorrectsItsSpeed(t *testing.T) {
	h := &testHost{}
	d := NewDivider(h, Config{})
	d.ReceiveSpeed("a", protocol.Speed{Peer: "b", Version: 9, StepTime: 5000})
	if d.speeds["b"].Version != 9 {
		t.Error("the peer ignores its earlier speed although it has measured none")
	}
	d.Next(1)
	d.Trained(1000, 1)
	d.ReceiveSpeed("a", protocol.Speed{Peer: "b", Version: 12, StepTime: 5000})
	if want := (protocol.Speed{Peer: "b", Version: 13, StepTime: 1000}); h.flooded[len(h.flooded)-1] != want {
		t.Errorf("flooded %v, want %v last", h.flooded, want)
	}
}

func TestInvalidSpeedsAreIgnored(t *testing.T) {
	d := NewDivider(&testHost{}, Config{})
	for _, s := range []protocol.Speed{
		{Peer: "a", Version: 1 << 40, StepTime: 0},
		{Peer: "b", Version: math.MaxUint64, StepTime: 1},
		{Peer: "z", Version: 1, StepTime: 1},
	} {
		if d.ReceiveSpeed("a", s) == "" || len(d.speeds) > 0 {
			t.Errorf("%v is accepted", s)
		}
	}
}

func TestReportedSpeedIsBounded(t *testing.T) {
	d := NewDivider(&testHost{}, Config{})
	for _, name := range members {
		d.ReceiveSpeed("a", protocol.Speed{Peer: name, Version: 1, StepTime: 1000})
	}
	d.ReceiveSpeed("a", protocol.Speed{Peer: "c", Version: 2, StepTime: 1})
	if got, want := d.Next(1).Batch, 6/(maxSpeedRatio+5.0); math.Abs(got-want) > 1e-9 {
		t.Errorf("batch factor %v beside a peer that claims 1000 times the speed, want %v", got, want)
	}
}
