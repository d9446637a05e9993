//go:build unix

package browser

import (
	"regexp"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
)

// launchedSample returns two peers of starling run that share batches. The figures of the second are a little older.
func launchedSample(at float64) dashboard.Sample {
	peer := func(name, other string, loss, portion observe.Number) observe.PeerState {
		return observe.PeerState{
			Peer: name, Name: name, Status: "training", Self: name == "gpu1", Step: 40,
			Sharing: &observe.Sharing{Portion: portion, Computing: 1},
			Details: observe.Details{
				StepRate: 4,
				Values:   map[string]observe.Number{"loss": loss, "eval_runtime": 1, observe.DistanceValue: 0},
				Links:    []observe.LinkState{{Peer: other, Up: true, Path: "direct", Averaged: 1, Influence: 1}},
			},
		}
	}
	return dashboard.Sample{
		Time: at, Plain: true, Speaker: "gpu1", Progress: &observe.Progress{Step: 40, Total: 100, Gain: 1, SumBits: 32},
		Peers: []observe.PeerState{peer("gpu1", "gpu2", 1.5, 0.75), peer("gpu2", "gpu1", 2.5, 0.25)},
	}
}

func TestThePageOfStarlingRun(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	board, url := serveBoard(t)
	board.Begin(dashboard.Run{Name: "tune", Recipe: "auto", Topology: "full"})
	board.Update(launchedSample(1))
	page := open(t, url)
	lacksOtherTerms := func() {
		t.Helper()
		others := regexp.MustCompile(`(?i)consensus|influence|recipe|topology|mesh|mix|estimate|agent|neighbour|averaged`)
		if found := others.FindAllString(page.text("body"), -1); found != nil {
			t.Errorf("the page says %q", found)
		}
	}
	page.activate("gpu2", " ")
	page.shows("#links tbody tr", "^gpu1 up direct$")
	page.shows("#totals div", "^Steps/s 4$")
	page.shows("#totals div", `^Training loss 1\.5$`)
	page.shows("#charts .card", `^Training loss 1\.5 · gpu2: 2\.5 `)
	page.shows("#peers tbody tr", `^gpu1 \(speaker\) training 75 % 100 % 0 % 0 %$`)
	page.expect(`document.querySelectorAll("#charts .card").length === 3`) // with the rate of steps and the waiting
	lacksOtherTerms()
	page.checkLooks(t)

	whole := launchedSample(2)
	whole.Speaker, whole.Progress.SumBits, whole.Progress.Gain = "gpu2", 0, 1.5
	whole.Peers[0].Sharing, whole.Peers[1].Sharing = nil, nil
	board.Update(whole)
	page.shows("#gain", `^Each peer takes whole batches · gain on the learning rate 1\.50$`)
	page.shows("#totals div", "^Steps/s, all peers 8$")
	page.shows("#events tbody tr", "gpu2 is now the speaker$")
	page.shows("#events tbody tr", "each peer takes whole batches$")
	lacksOtherTerms()

	cut := launchedSample(3)
	cut.Peers[0].Links[0].Up = false
	board.Update(cut)
	page.shows("#peers tbody tr", "^gpu2 unreachable ")
	page.shows("#totals div", "^Peers training 1 of 2$")

	ended := launchedSample(4)
	ended.Peers[0].Status, ended.Peers[1].Status = observe.Finished, "silent"
	board.Update(ended)
	page.shows("#totals div", "^Peers finished 1 of 2$")
	page.expect(`!/Peers training|Steps.s/.test(document.querySelector("#totals").innerText)`)
}
