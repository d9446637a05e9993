package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/starling-ml/starling/testnet"
)

// errQuit is the cause of cancellation when the user presses q or Ctrl-C.
var errQuit = errors.New("interrupted")

// interruptKey is the byte that Ctrl-C sends to a terminal in raw mode.
const interruptKey = 3

// readKeys lets the user perturb the current run from the keyboard: s toggles the slow peer's speed, k kills a peer,
// and q quits. It returns a function that restores the terminal.
func (b *board) readKeys(plans []*testnet.Plan, quit context.CancelCauseFunc) (restore func()) {
	in := int(os.Stdin.Fd())
	if !b.live || !term.IsTerminal(in) {
		return func() {}
	}
	before, err := term.MakeRaw(in)
	if err != nil {
		return func() {} // the table is still shown, without keyboard input
	}
	orders := make(chan testnet.Action, 8)
	for _, plan := range plans {
		plan.Orders = orders
	}
	plain := b.out
	b.out = crlfWriter{plain}
	fmt.Fprint(b.out, "keys      s: slow peer fast or slow   k: kill a peer   q: quit\n\n")
	h := keyHandler{board: b, orders: orders}
	go func() { // ends with the process, because a read from a terminal cannot be cancelled
		key := make([]byte, 1)
		for {
			if _, err := os.Stdin.Read(key); err != nil {
				return
			}
			if key[0] == 'q' || key[0] == interruptKey {
				quit(errQuit)
				_ = term.Restore(in, before) // makes Ctrl-C send a signal again
				return
			}
			h.press(key[0])
		}
	}()
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.out = plain
		_ = term.Restore(in, before) // there is no way to recover from a failure
	}
}

// keyHandler converts key presses to actions on the current run.
type keyHandler struct {
	board  *board
	orders chan<- testnet.Action
	run    int
	fast   bool // the slow peer has been sped up in this run
	killed int  // number of peers killed in this run
}

func (h *keyHandler) press(key byte) {
	h.board.mu.Lock()
	defer h.board.mu.Unlock()
	if h.run != h.board.current {
		h.run, h.fast, h.killed = h.board.current, false, 0
	}
	c := h.board.config
	var action testnet.Action
	switch key {
	case 's':
		h.fast = !h.fast
		action = testnet.Action{Do: testnet.Slow, Peer: c.SlowPeer(), Factor: 1}
		if h.fast {
			action.Factor = 1 / c.Slow
		}
	case 'k':
		if h.killed >= c.Peers-1 {
			return // keep one peer alive
		}
		action = testnet.Action{Do: testnet.Kill, Peer: h.victim()}
		h.killed++
	default:
		return
	}
	select {
	case h.orders <- action:
	default: // the queue is full
	}
}

// victim returns the next peer to kill: the live peer with the highest index, and the slow peer last.
func (h *keyHandler) victim() int {
	c := h.board.config
	peer := c.Peers - 1 - h.killed
	if peer <= c.SlowPeer() {
		peer--
	}
	return max(peer, 0)
}

// crlfWriter converts LF to CRLF, as a terminal in raw mode requires.
type crlfWriter struct{ io.Writer }

// Write implements io.Writer.
func (c crlfWriter) Write(p []byte) (int, error) {
	if _, err := c.Writer.Write(bytes.ReplaceAll(p, []byte("\n"), []byte("\r\n"))); err != nil {
		return 0, err
	}
	return len(p), nil
}
