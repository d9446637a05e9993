package sums

import "iter"

// pool recycles the buffers of chunks. The hub's mutex guards it.
//
// The machine passes a chunk between its inboxes, queues and log without telling the hub. The pool therefore asks it
// from time to time which buffers it still holds. Any other buffer is free unless a goroutine has pinned it.
type pool struct {
	size  int // the capacity of each buffer; 0: nothing is recycled
	free  [][]byte
	loans map[*byte]*loan // by the first byte
	lent  int             // buffers since the last sweep
}

type loan struct {
	buffer []byte
	pins   int
	held   bool // by the machine; only sweep uses it
}

// sweepsPerTurnover is the number of sweeps while each buffer is lent once. More would leave fewer buffers idle.
const sweepsPerTurnover = 64

// resize leaves all buffers to the garbage collector if the size of a chunk has changed.
func (p *pool) resize(size int) {
	if size != p.size {
		*p = pool{size: size, loans: map[*byte]*loan{}}
	}
}

// get returns a buffer with any content. Before the next sweep, the machine must hold it, or the caller must pin it.
func (p *pool) get(bytes int) []byte {
	if bytes != p.size || bytes == 0 {
		return make([]byte, bytes)
	}
	var buffer []byte
	if last := len(p.free) - 1; last >= 0 {
		buffer, p.free = p.free[last], p.free[:last]
	} else {
		buffer = make([]byte, bytes)
	}
	p.loans[&buffer[0]] = &loan{buffer: buffer}
	p.lent++
	return buffer
}

// loanOf returns nil for a buffer that is not recycled.
func (p *pool) loanOf(buffer []byte) *loan {
	if len(buffer) == 0 {
		return nil
	}
	return p.loans[&buffer[0]]
}

// pin keeps buffers from being recycled until unpin.
func (p *pool) pin(buffers ...[]byte) { p.addPins(buffers, 1) }

func (p *pool) unpin(buffers ...[]byte) { p.addPins(buffers, -1) }

func (p *pool) addPins(buffers [][]byte, count int) {
	for _, buffer := range buffers {
		if l := p.loanOf(buffer); l != nil {
			l.pins += count
		}
	}
}

// runsLow reports whether a sweep is worth its time.
func (p *pool) runsLow() bool {
	share := len(p.loans) / sweepsPerTurnover
	return len(p.free) <= share && p.lent > share
}

// sweep frees the buffers that are neither pinned nor held.
func (p *pool) sweep(held iter.Seq[[]byte]) {
	p.lent = 0
	for buffer := range held {
		if l := p.loanOf(buffer); l != nil {
			l.held = true
		}
	}
	for first, l := range p.loans {
		if !l.held && l.pins == 0 {
			p.free = append(p.free, l.buffer)
			delete(p.loans, first)
		}
		l.held = false
	}
}

// buffer returns a pinned buffer.
func (h *Hub) buffer(bytes int) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	buffer := h.pool.get(bytes)
	h.pool.pin(buffer)
	return buffer
}

func (h *Hub) unpin(buffers ...[]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pool.unpin(buffers...)
}
