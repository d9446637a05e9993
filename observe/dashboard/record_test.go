package dashboard

import (
	"bytes"
	"strings"
	"testing"

	"github.com/starling-ml/starling/observe"
)

func emptyBoard() *Board { return &Board{closed: make(chan struct{}), changed: make(chan struct{})} }

func TestARestoredBoardSendsTheSamePage(t *testing.T) {
	t.Parallel()
	live := emptyBoard()
	for i, status := range []string{"joining", "training", "training", observe.Finished} {
		peers := []observe.PeerState{
			{Peer: "a", Name: "a", Status: "training", Step: uint64(i)},
			{Peer: "b", Name: "b", Status: status, Step: uint64(i)},
		}
		peers[0].Links = []observe.LinkState{{Peer: "b", Up: status != observe.Finished}}
		live.Update(Sample{Time: float64(i), Peers: peers, Progress: &observe.Progress{Step: uint64(2 * i), Total: 6}})
	}
	live.End("over")
	var stored bytes.Buffer
	restored := emptyBoard()
	if err := live.Save(&stored); err != nil {
		t.Fatal(err)
	}
	if err := restored.Restore(&stored); err != nil {
		t.Fatal(err)
	}
	want, _, _ := live.next(&cursor{runID: -1, peers: []string{"b"}})
	got, _, err := restored.next(&cursor{runID: -1, peers: []string{"b"}})
	if got != want || err != nil {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	if !strings.Contains(got, `"steps":[0,2,4,6]`) || !strings.Contains(got, "has finished") ||
		strings.Contains(got, "down") {
		t.Errorf("the page gets %s", got)
	}
}

func TestRestoreRefusesOtherFiles(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "[]", `{"v":2}`, `{"v":1}`, `{"v":1,"mesh":{}}`, `{"v":1,"history":{"t":["x"]}}`} {
		if emptyBoard().Restore(strings.NewReader(text)) == nil {
			t.Errorf("accepted %q", text)
		}
	}
}
