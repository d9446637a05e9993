package exchange

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestALossThatIsNotFiniteFetchesTheModel(t *testing.T) {
	for _, loss := range []float64{math.NaN(), math.Inf(1)} {
		s := newScript(t, 1)
		s.ask()
		steps := s.Steps()
		s.train(float32(loss))
		s.expect(protocol.FragmentCancel)
		s.expect(protocol.FragmentFetch)
		if len(only[protocol.Diverged](s.log)) != 1 || s.Steps() != steps || !s.State().Join {
			t.Errorf("loss %v: step %d, effects %v", loss, s.Steps(), s.log)
		}
	}
}

func TestADivergedPeerSendsNoAnswer(t *testing.T) {
	s := newScript(t, 1)
	s.outcome.Fault = protocol.FaultDiverged
	s.answer(protocol.Fragment{Share: 0.5})
	if to, _ := s.sent(protocol.FragmentAnswer); to != "" || !s.AwaitsNeighbours() {
		t.Errorf("effects %v", s.log)
	}
}

func TestRareDivergencesDoNotStopAPeer(t *testing.T) {
	s := newScript(t)
	for range 2 * health.MaxFailures {
		s.train(float32(math.NaN()))
		if got := only[protocol.Diverged](s.log); len(got) != 1 || got[0].Tries != health.MaxFailures-1 {
			t.Fatalf("effects %v", s.log)
		}
		for range health.FailureWindow {
			s.train(1)
		}
	}
}

func TestPausesHardlyChangeTheStepTime(t *testing.T) {
	for untimed, most := range map[bool]float64{true: 1, false: 1.4} {
		s := newScript(t)
		for range health.StepWindow {
			s.train(1)
		}
		s.at = s.at.Add(3600 * protocol.Second)
		s.do(protocol.Trained{Block: s.block, Steps: 1, Untimed: untimed})
		within(t, "relative step time", float64(s.State().Step)/float64(scriptStep), 1, most)
	}
}

func TestSavesComeAtTheirIntervalAndBeforeABlock(t *testing.T) {
	s := newScript(t)
	s.config.SaveEvery = 10 * scriptStep
	saves := 0.0
	for range 50 {
		s.train(1)
		if _, ok := s.log[len(s.log)-2].(protocol.Save); ok {
			saves++
		}
	}
	near(t, "saves", saves, 5)
}

func TestOutdatedResultsAreIgnored(t *testing.T) {
	s := newScript(t, 1)
	for _, ev := range []protocol.Event{
		protocol.Trained{Block: s.block - 1, Steps: 1},
		protocol.Accessed{Number: 99},
		protocol.Sent{To: s.names[0], Seq: 99},
		protocol.SendFailed{To: "unknown", Seq: 1},
	} {
		s.do(ev)
		if len(s.log) != 1 || len(only[protocol.Ignored](s.log)) != 1 || s.Steps() != 1 {
			t.Errorf("%v: effects %v", ev, s.log)
		}
	}
}

func TestLeavingStopsTheMachine(t *testing.T) {
	s := newScript(t, 1)
	s.do(protocol.Leaving{})
	if len(only[protocol.CancelTrain](s.log)) != 1 || s.Wake() != protocol.Never {
		t.Errorf("effects %v, next wake %d", s.log, s.Wake())
	}
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentOffer, ID: 1})
	if len(only[protocol.Send](s.log)) > 0 {
		t.Errorf("effects after leaving: %v", s.log)
	}
}

func TestVectorModeDiscardsADivergedBlock(t *testing.T) {
	for _, bad := range []float64{math.NaN(), math.Inf(-1), 1e6} {
		s, initial := newScript(t), make([]float32, 256)
		v, trained := NewVector(s.Machine, initial), make([]float32, 256)
		trained[7] = float32(bad)
		effects := v.Step(s.at, protocol.Trained{Block: s.block, Steps: 1, Params: trained})
		diverged, next := only[protocol.Diverged](effects), only[protocol.Train](effects)
		if len(diverged) != 1 || diverged[0].At != 7 || len(next) != 1 || !slices.Equal(next[0].Params, initial) {
			t.Errorf("value %v: effects %v", bad, effects)
		}
	}
}

func TestTheStepTimeIncludesTheWorkOfADevice(t *testing.T) {
	s := newScript(t)
	for range 10 * health.StepWindow {
		s.at = s.at.Add(scriptStep)
		s.do(protocol.Trained{Block: s.block, Steps: 1, Device: protocol.Device{Queued: 4 * scriptStep}})
	}
	within(t, "relative step time", float64(s.State().Step)/float64(scriptStep), 4.99, 5)
}

func TestALonePeerSeldomWaitsForItsDevice(t *testing.T) {
	for asynchronous, want := range map[bool]int{false: 4 * deviceCheckPeriod, true: 4} {
		s, checks := newScript(t), 0
		for range 4 * deviceCheckPeriod {
			s.at = s.at.Add(scriptStep)
			s.do(protocol.Trained{Block: s.block, Steps: 1, Device: protocol.Device{Asynchronous: asynchronous}})
			checks += len(only[protocol.Access](s.log))
		}
		if checks != want {
			t.Errorf("asynchronous %t: got %d checks, want %d", asynchronous, checks, want)
		}
	}
}
