package exchange

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestADeclinedOfferGoesToOtherNeighbours(t *testing.T) {
	s := newScript(t, 1, 1, 1, 1)
	s.train(1)
	offered := map[protocol.Peer]bool{}
	for range maxOffers {
		to, offer := s.expect(protocol.FragmentOffer)
		offered[to] = true
		s.tell(to, protocol.Fragment{Kind: protocol.FragmentDecline, ID: offer.ID})
	}
	if len(offered) != maxOffers || s.fragments[0].ask != nil {
		t.Errorf("offered to %v, and the open ask is %+v", offered, s.fragments[0].ask)
	}
}

func TestALostAskFreesItsFragment(t *testing.T) {
	s := newScript(t, 1)
	to, ask := s.ask()
	s.do(protocol.SendFailed{To: to, Seq: ask.Seq})
	if _, cancel := s.expect(protocol.FragmentCancel); cancel.ID != ask.ID {
		t.Errorf("cancelled exchange %d, want %d", cancel.ID, ask.ID)
	}
	s.ask()
}

func TestALostAnswerIsReportedToTheAskingPeer(t *testing.T) {
	s := newScript(t, 1)
	s.answer(protocol.Fragment{Share: 0.5})
	to, answer := s.expect(protocol.FragmentAnswer)
	s.do(protocol.SendFailed{To: to, Seq: answer.Seq})
	if _, decline := s.expect(protocol.FragmentDecline); decline.ID != answer.ID {
		t.Errorf("declined exchange %d, want %d", decline.ID, answer.ID)
	}
}

func TestAnAnswerAfterTheTimeoutIsNotApplied(t *testing.T) {
	s := newScript(t, 1)
	to, ask := s.ask()
	s.at = s.at.Add(5 * protocol.Second)
	s.do(protocol.Wake{})
	s.expect(protocol.FragmentCancel)
	s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 0.5})
	s.train(1)
	if task, ok := s.ran(protocol.OpApply); ok {
		t.Errorf("ran %+v", task)
	}
}

func TestAnAnswerIsAppliedAfterItsSenderHasLeft(t *testing.T) {
	s := newScript(t, 1)
	to, ask := s.ask()
	s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 0.25})
	s.do(protocol.Left{Peer: to})
	s.train(1)
	task, _ := s.ran(protocol.OpApply)
	near(t, "share", float64(task.Share), 0.25)
}

func TestAnAskWaitsForThePeersOwnExchange(t *testing.T) {
	s := newScript(t, 1)
	to, ask := s.ask()
	s.answer(protocol.Fragment{Share: 0.5})
	if _, ok := s.ran(protocol.OpAnswer); ok {
		t.Fatal("two exchanges of one fragment overlap")
	}
	s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 0.5})
	s.train(1)
	tasks := only[protocol.Access](s.log)[0].Tasks
	if len(tasks) < 2 || tasks[0].Op != protocol.OpApply || tasks[1].Op != protocol.OpAnswer {
		t.Errorf("tasks %+v, want the apply and then the answer", tasks)
	}
}

func TestAPromiseEndsWithoutItsAsk(t *testing.T) {
	for name, end := range map[string]func(*script){
		"cancelled": func(s *script) { s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentCancel, ID: 1}) },
		"link down": func(s *script) { s.do(protocol.Left{Peer: s.names[0]}) },
		"timeout": func(s *script) {
			s.at = s.at.Add(5 * protocol.Second)
			s.do(protocol.Wake{})
		},
	} {
		s := newScript(t, 1)
		s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentOffer, ID: 1})
		s.expect(protocol.FragmentAccept)
		end(s)
		if len(s.promises) > 0 || s.fragments[0].promised != 0 {
			t.Errorf("%s: the fragment is still promised", name)
		}
	}
}

func TestAStalledPeerDeclinesOffers(t *testing.T) {
	s := newScript(t, 1)
	s.at = s.at.Add(50 * scriptStep)
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentOffer, ID: 1})
	s.expect(protocol.FragmentDecline)
}

func TestAStragglerIsAskedShortlyBeforeItsTurn(t *testing.T) {
	s := newScript(t, 10)
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentStatus, Steps: 1})
	blocks := 0.0
	for ; blocks < 20 && s.fragments[0].ask == nil; blocks++ {
		s.train(1)
	}
	within(t, "blocks until the offer", blocks, 7, 9)
}

func TestASlowPeerAnnouncesItsBlocksAndDoesNotAsk(t *testing.T) {
	s := newScript(t, 0.25)
	for range 5 {
		s.train(1)
		s.expect(protocol.FragmentStatus)
		if to, _ := s.sent(protocol.FragmentOffer); to != "" {
			t.Fatalf("asked the faster peer %s", to)
		}
	}
}

func TestOnlyExplodedValuesExpelANeighbour(t *testing.T) {
	for fault, want := range map[protocol.Fault]int{protocol.FaultMalformed: 0, protocol.FaultExploded: 1} {
		s := newScript(t, 1)
		s.outcome.Fault = fault
		s.answer(protocol.Fragment{Share: 0.5})
		s.expect(protocol.FragmentDecline)
		if got := only[protocol.Expel](s.log); len(got) != want {
			t.Errorf("fault %d: %v", fault, got)
		}
	}
}
