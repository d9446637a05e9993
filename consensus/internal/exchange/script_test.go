package exchange

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

const scriptStep = protocol.Second / 10

// script drives one machine, whose neighbours and store the test plays.
type script struct {
	*Machine
	t       *testing.T
	at      protocol.Time
	names   []protocol.Peer
	speeds  map[protocol.Peer]float64 // step times relative to scriptStep
	outcome protocol.Outcome
	log     []protocol.Effect
}

// newScript returns a started machine of one fragment, with one neighbour for each slowness.
func newScript(t *testing.T, slowness ...float64) *script {
	t.Helper()
	members := fixture.Names(len(slowness) + 1)
	graph := topology.New(len(members))
	s := &script{t: t, names: members[1:], speeds: map[protocol.Peer]float64{}}
	for i, name := range s.names {
		s.speeds[name] = slowness[i]
		if err := graph.Add(0, i+1, 1); err != nil {
			t.Fatal(err)
		}
	}
	s.Machine = New(Config{
		Self: members[0], Membership: protocol.Rewired{Members: members, Graph: graph}, Connected: s.names,
		Params: 256, LocalSteps: 1, RateCap: 8,
	})
	s.outcome = protocol.Outcome{Data: []byte{0}, Decoded: 1, Distance: 1, Norm: 10}
	s.do(protocol.Wake{})
	s.train(1)
	for _, name := range s.names {
		s.tell(name, protocol.Fragment{Kind: protocol.FragmentStatus})
	}
	return s
}

// do applies an event and answers each Access. s.log then holds all effects.
func (s *script) do(ev protocol.Event) {
	s.log = slices.Clone(s.Step(s.at, ev))
	for i := 0; i < len(s.log); i++ {
		access, ok := s.log[i].(protocol.Access)
		if !ok {
			continue
		}
		done := protocol.Accessed{Number: access.Number}
		for _, task := range access.Tasks {
			s.outcome.Share, s.outcome.Rest = task.Share, 1-task.Share
			done.Outcomes = append(done.Outcomes, s.outcome)
		}
		s.log = append(s.log, s.Step(s.at, done)...)
	}
}

func (s *script) train(loss float32) {
	s.at = s.at.Add(scriptStep)
	s.do(protocol.Trained{Block: s.block, Steps: 1, Loss: loss})
}

func (s *script) tell(from protocol.Peer, f protocol.Fragment) {
	f.Phase, f.StepTime = protocol.PhaseTraining, scriptStep.Times(s.speeds[from])
	if f.Kind.HasData() {
		f.Data = []byte{0}
	}
	s.do(protocol.Received{From: from, Message: f})
}

func (s *script) sent(kind protocol.FragmentKind) (protocol.Peer, protocol.Fragment) {
	for _, send := range only[protocol.Send](s.log) {
		if f := send.Message.(protocol.Fragment); f.Kind == kind {
			return send.To, f
		}
	}
	return "", protocol.Fragment{}
}

func (s *script) expect(kind protocol.FragmentKind) (protocol.Peer, protocol.Fragment) {
	s.t.Helper()
	to, f := s.sent(kind)
	if to == "" {
		s.t.Fatalf("no message of kind %d in %v", kind, s.log)
	}
	return to, f
}

func (s *script) ran(op protocol.Op) (protocol.Task, bool) {
	for _, access := range only[protocol.Access](s.log) {
		for _, task := range access.Tasks {
			if task.Op == op {
				return task, true
			}
		}
	}
	return protocol.Task{}, false
}

// ask runs the machine until it has sent an ask.
func (s *script) ask() (protocol.Peer, protocol.Fragment) {
	s.t.Helper()
	s.train(1)
	to, offer := s.expect(protocol.FragmentOffer)
	s.tell(to, protocol.Fragment{Kind: protocol.FragmentAccept, ID: offer.ID})
	return s.expect(protocol.FragmentAsk)
}

// answer delivers an offer and an ask of the first neighbour, and ends the block.
func (s *script) answer(ask protocol.Fragment) {
	s.t.Helper()
	ask.Kind, ask.ID = protocol.FragmentAsk, s.block
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentOffer, ID: ask.ID})
	s.expect(protocol.FragmentAccept)
	s.tell(s.names[0], ask)
	s.train(1)
}

func near(t *testing.T, what string, got, want float64) {
	t.Helper()
	within(t, what, got, want-1e-3, want+1e-3)
}
