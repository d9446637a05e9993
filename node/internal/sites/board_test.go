package sites

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
)

// score returns that of the given correct and wrong rows of each class.
func score(counts ...[2]int) train.Score {
	s := train.Score{Loss: 1}
	for _, c := range counts {
		rows := c[0] + c[1]
		s.Samples, s.Support = s.Samples+rows, append(s.Support, rows)
		s.Recall = append(s.Recall, float64(c[0])/float64(max(rows, 1)))
	}
	return s
}

func newBoard(name string, classes ...string) *Board {
	return NewBoard(consensus.Peer(name), &Fixed{Digest: "schema", From: name}, classes, 10)
}

func TestAllSitesOfAChainEndWithOneScore(t *testing.T) {
	t.Parallel()
	peers, boards := []consensus.Peer{"a", "b", "c", "d"}, map[consensus.Peer]*Board{}
	for _, p := range peers {
		boards[p] = newBoard(string(p), "x", "y", "z")
	}
	ask := func(_ context.Context, to consensus.Peer, text []byte) ([]byte, error) {
		return boards[to].Answer("", text), nil
	}
	var sites sync.WaitGroup
	for i, s := range []train.Score{
		score([2]int{90, 10}, [2]int{40, 10}, [2]int{}),
		score([2]int{15, 5}, [2]int{10, 2}, [2]int{0, 3}), // y is withheld too, or z would follow from the totals
		score([2]int{3, 3}, [2]int{6, 0}, [2]int{}),
		score([2]int{9, 0}, [2]int{}, [2]int{}),
	} {
		sites.Go(func() {
			boards[peers[i]].Record(s, "model", time.Now())
			boards[peers[i]].Conclude(t.Context(), ask, peers[max(i-1, 0):min(i+2, len(peers))], peers)
		})
	}
	sites.Wait()
	want := []string{
		"score      accuracy 0.832 on the 197 held-out rows of 3 of 4 sites",
		"sites      a 0.867 (150 rows), b 0.714 (35 rows), c 0.750 (12 rows), d withheld",
		"recall     x 0.875, y 0.800, z -",
	}
	for p, b := range boards {
		if got := b.Scores(nil).Lines(); !slices.Equal(got, want) {
			t.Errorf("%s prints\n%s", p, strings.Join(got, "\n"))
		}
	}
}

// endedBoard returns the board of a site that ended with the model "final", and has another site's score of a model.
func endedBoard(otherModel string) (_ *Board, members []consensus.Peer) {
	a, b := newBoard("a"), newBoard("b")
	a.Record(train.Score{Samples: 30, RMSE: 1}, "final", time.Now())
	b.Record(train.Score{Samples: 10, RMSE: 5}, otherModel, time.Now())
	a.Answer("b", b.message())
	return a, []consensus.Peer{"a", "b"}
}

func TestErrorsArePooledByTheirSquares(t *testing.T) {
	t.Parallel()
	a, members := endedBoard("final")
	want := []string{
		"score      rmse 2.646 on the 40 held-out rows of all 2 sites",
		"sites      a 1 (30 rows), b 5 (10 rows)",
	}
	if got := a.Scores(members).Lines(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestTheFinalScoreLeavesOutAnotherModel(t *testing.T) {
	t.Parallel()
	a, members := endedBoard("")
	want := []string{
		"score      rmse 1 on the 30 held-out rows of 1 of 2 sites",
		"sites      a 1 (30 rows), b 5 (10 rows, another model)",
	}
	if got := a.Scores(members).Lines(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if got := a.Scores(members[:1]); len(got.Sites) != 1 {
		t.Errorf("a site that has left is among %+v", got.Sites)
	}
}

func TestInvalidScoresAreIgnored(t *testing.T) {
	t.Parallel()
	b := newBoard("a", "x", "y")
	for _, fields := range []string{
		`"peer":"a","rows":5`,
		`"peer":"b","rows":-5`,
		`"peer":"b","rows":5,"correct":6`,
		`"peer":"b","rows":5,"loss":1e308`,
		`"peer":"b","name":"\u001b"`,
		`"peer":"b","rows":5,"classes":[{"class":2,"rows":1}]`,
		`"peer":"b","rows":5,"classes":[{"class":-1,"rows":1}]`,
		`"peer":"b","rows":5,"classes":[{"class":0,"rows":6}]`,
	} {
		b.Answer("b", []byte(`{"schema":"schema","scores":[{`+fields+`}]}`))
		if got := b.Scores([]consensus.Peer{"a", "b"}); got != nil {
			t.Fatalf("%s gives %+v", fields, got)
		}
	}
	b.Record(score([2]int{90, 10}, [2]int{40, 10}), "", time.Now())
	if answer := string(b.Answer("b", []byte(`{"schema":"another"}`))); answer != "{}" {
		t.Errorf("a site with another schema is told %s", answer)
	}
}
