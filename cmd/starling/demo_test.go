package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/demo"
)

// screen is a board on a terminal.
func screen(out *bytes.Buffer) *board {
	c := demo.Default()
	return &board{
		config: c, out: out, live: true, width: 80, latest: make([]*testnet.Moment, 3), reached: make([]*float64, 3),
		printed: make([]time.Time, 3),
	}
}

func TestTheTableIsDrawnInPlace(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	b := screen(&out)
	b.update(0, testnet.Moment{Reading: testnet.Reading{At: 1.5, Accuracy: 0.5}})
	first := out.String()
	if strings.Contains(first, "\x1b[4A") || !strings.Contains(first, "  > 1.5 s") ||
		strings.Count(first, "not started") != 2 {
		t.Errorf("first table %q", first)
	}
	for row := range strings.SplitSeq(first, "\n") {
		if n := len(strings.TrimPrefix(row, "\r\x1b[K")); n > 80 {
			t.Errorf("a row of %d columns breaks on a terminal of 80: %q", n, row)
		}
	}
	out.Reset()
	b.update(0, testnet.Moment{Reading: testnet.Reading{At: 2.5, Accuracy: 1}})
	b.update(0, testnet.Moment{Reading: testnet.Reading{At: 9, Accuracy: 0.9}})
	b.draw(b.rows(nil))
	if !strings.Contains(out.String(), "  2.4 s") {
		t.Errorf("the time to the target is not in %q", out.String())
	}
	if !strings.HasPrefix(out.String(), "\x1b[4A\r\x1b[K") {
		t.Errorf("the second table does not cover the first: %q", out.String())
	}
}

func TestPerturbedRunsAreNotCompared(t *testing.T) {
	t.Parallel()
	for orders, want := range []string{"all runs had the same seed", "the runs are not comparable"} {
		var out bytes.Buffer
		outcomes := make([]demo.Outcome, 3)
		outcomes[1].Orders = orders
		if err := screen(&out).printResults(outcomes, time.Second); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("after %d orders: error %v, want %q in\n%s", orders, err, want, &out)
		}
	}
}

func TestKeys(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	b := screen(&out)
	orders := make(chan testnet.Action, 20)
	h := keyHandler{board: b, orders: orders}
	for _, key := range "ssx" {
		h.press(byte(key))
	}
	for range 10 {
		h.press('k')
	}
	b.current = 1
	h.press('k')
	h.press('s')
	close(orders)
	var factors []float64
	var killed []int
	for a := range orders {
		if a.Do == testnet.Kill {
			killed = append(killed, a.Peer)
		} else {
			factors = append(factors, a.Factor)
		}
	}
	if want := []float64{0.1, 1, 0.1}; !slices.Equal(factors, want) {
		t.Errorf("factors %v, want %v", factors, want)
	}
	if want := []int{7, 6, 5, 4, 2, 1, 0, 7}; !slices.Equal(killed, want) {
		t.Errorf("killed %v, want %v", killed, want)
	}
}

func TestTerminalsGetCarriageReturns(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	if n, err := (crlfWriter{&out}).Write([]byte("a\nb\n")); n != 4 || err != nil || out.String() != "a\r\nb\r\n" {
		t.Error(n, err, out.String())
	}
}
