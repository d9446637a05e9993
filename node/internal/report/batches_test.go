package report

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
)

func TestOnlyALastingDivisionIsPrinted(t *testing.T) {
	t.Parallel()
	var said []string
	r := Reporter{Config: Config{
		Say: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	repeat := func(blocks int, d protocol.Division) {
		for range blocks {
			r.printDivision(summing.Report{Division: d, Bits: gradient.Exact})
		}
	}
	four := protocol.Division{Portion: protocol.Portion{Of: 8}, Peers: 4, Least: 2, Most: 2}
	three := protocol.Division{Portion: protocol.Portion{Of: 8}, Peers: 3, Least: 2, Most: 3}
	repeat(9, protocol.Division{})
	repeat(9, four)
	repeat(2, three)
	repeat(9, four)
	repeat(9, protocol.Division{Portion: four.Portion, Peers: 4, Least: 1, Most: 3})
	repeat(9, four)
	repeat(9, three)
	repeat(9, protocol.Division{Portion: four.Portion, Rows: true, Peers: 2})
	repeat(9, protocol.Division{Obstacle: "a reason"})
	want := []string{
		"batches    each of 4 peers takes 2 of 8 micro-batches",
		"batches    each of 4 peers takes 1 to 3 of 8 micro-batches",
		"batches    each of 3 peers takes 2 to 3 of 8 micro-batches",
		"batches    2 peers divide the 8 rows of each batch",
		"batches    each peer takes whole batches: a reason",
	}
	if !slices.Equal(said, want) {
		t.Errorf("printed %q", said)
	}
}

func TestAFirstDivisionOfRowsIsPrintedAtOnce(t *testing.T) {
	t.Parallel()
	var said []string
	r := Reporter{Config: Config{
		Say: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	for _, peers := range []int{1, 3, 2, 3, 3, 3, 3} {
		d := protocol.Division{Portion: protocol.Portion{Of: 8}, Rows: true, Peers: peers}
		r.printDivision(summing.Report{Division: d, Bits: gradient.Exact})
	}
	r.printDivision(summing.Report{Division: protocol.Division{Obstacle: "a reason"}, Bits: gradient.Exact})
	if want := []string{"batches    3 peers divide the 8 rows of each batch"}; !slices.Equal(said, want) {
		t.Errorf("printed %q", said)
	}
}
