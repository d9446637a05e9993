package shard

import (
	"cmp"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func layoutOf(microBatches, rows int, splits bool) protocol.Layout {
	return protocol.Layout{MicroBatches: microBatches, Rows: rows, Splits: splits}
}

func TestCut(t *testing.T) {
	for _, c := range []struct {
		layout protocol.Layout
		peers  int
		want   string
	}{
		{layoutOf(8, 32, true), 4, "8 micro-batches"},
		{layoutOf(4, 32, false), 8, "4 micro-batches"},
		{layoutOf(2, 32, true), 4, "32 rows"},
		{layoutOf(1, 32, true), 1, "1 micro-batch"},
		{layoutOf(2, 32, false), 4, "2 micro-batches"},
		{layoutOf(1, 2, true), 4, "2 rows"},
		{layoutOf(1, protocol.MaxRows, true), 4, "a step has only 1 micro-batch for 4 peers"},
	} {
		grain, obstacle := Cut(c.layout, c.peers)
		if got := cmp.Or(obstacle, grain.String()); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestCommon(t *testing.T) {
	own := layoutOf(8, 48, true)
	for other, want := range map[protocol.Layout]protocol.Layout{
		layoutOf(12, 48, true): layoutOf(4, 48, true),
		layoutOf(8, 0, false):  layoutOf(8, 48, false),
	} {
		if got, obstacle := Common(own, other); got != want || obstacle != "" {
			t.Errorf("%+v: got %+v, %q", other, got, obstacle)
		}
	}
	for other, want := range map[protocol.Layout]string{
		layoutOf(8, 24, true):  "a step has 48 rows here and 24 at a neighbour",
		layoutOf(16, 0, false): "a step has 8 micro-batches here and 16 at a neighbour",
	} {
		if _, obstacle := Common(own, other); obstacle != want {
			t.Errorf("%+v: got %q", other, obstacle)
		}
	}
}

func TestRowsMustSaveMoreThanMicroBatches(t *testing.T) {
	for sooner, want := range map[float64][2]bool{
		1.5: {false, false},
		1.7: {true, false},
		2.7: {true, false},
		2.8: {true, true},
	} {
		got := [2]bool{Grain{}.Pays(1/sooner, 0.25), Grain{Rows: true}.Pays(1/sooner, 0.25)}
		if got != want {
			t.Errorf("%v times sooner on four peers: got %v", sooner, got)
		}
	}
}
