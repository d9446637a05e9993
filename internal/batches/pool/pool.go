// Package pool lets peers that lack the memory for a model keep different layers, and compute them for each other.
// docs/reference/POOLING.md has the rules and the messages.
//
// The agents exchange the offers of their scripts, and give each script its route. They pass the messages of a call
// between two scripts within limits, and do not interpret them. Each call at a stage has its own stream, so the end of
// that stream frees all that belongs to it.
//
// plan.go has the cost model, offers.go the routes, and this file the connections.
package pool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/frame"
)

// Limits of what a neighbour sends.
const (
	maxBody    = 256 << 10
	maxBlob    = 1 << 30
	maxStreams = 16 // that it has open at once
)

// Config has the surroundings of a pool.
type Config struct {
	Self   protocol.Peer
	Forced bool // use stages even if reading is faster
	// Dial opens a stream that the neighbour passes to Serve.
	Dial func(ctx context.Context, to protocol.Peer) (io.ReadWriteCloser, error)
	// Standing returns the bytes per second of this peer's link or 0, and whether its audits have shown a difference.
	Standing func() (rate float64, isDoubted bool)
}

// A Pool is one agent's part. It is safe for concurrent use.
type Pool struct {
	config Config
	stages chan *stage // connections on which the script awaits a call

	mu         sync.Mutex
	script     context.Context // ends when the script stops making offers
	offers     map[protocol.Peer]Offer
	neighbours []protocol.Peer
	informing  map[protocol.Peer]bool // an offer is under way to them
	streams    map[protocol.Peer]int  // that they have open
}

type stage struct {
	script io.ReadWriter
	done   chan struct{}
}

// message is the first one on a stream, or one from the script to its own agent.
type message struct {
	Kind  string        `json:"kind"`
	Offer *Offer        `json:"offer,omitempty"`
	To    protocol.Peer `json:"to,omitempty"`
}

// New returns a pool without a script.
func New(c Config) *Pool {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return &Pool{
		config: c, stages: make(chan *stage), script: ended,
		offers: map[protocol.Peer]Offer{}, informing: map[protocol.Peer]bool{}, streams: map[protocol.Peer]int{},
	}
}

// SetNeighbours names the linked neighbours, and forgets the offers of other peers. p may be nil.
func (p *Pool) SetNeighbours(neighbours []protocol.Peer) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.neighbours = neighbours
	maps.DeleteFunc(p.offers, func(peer protocol.Peer, _ Offer) bool {
		return peer != p.config.Self && !slices.Contains(neighbours, peer)
	})
}

// ServeScript handles a connection of the script, which the caller must then close. The script learns of any failure
// from that, and reads its layers.
func (p *Pool) ServeScript(in io.Reader, out io.Writer) {
	script := struct {
		io.Reader
		io.Writer
	}{in, out}
	m, err := read(in)
	switch ctx := p.scriptContext(); {
	case err != nil:
	case m.Kind == "offer":
		p.converse(script, m)
	case m.Kind == "call":
		if stream, err := p.config.Dial(ctx, m.To); err == nil {
			defer stream.Close()
			if write(stream, message{Kind: "call"}) == nil {
				relay(ctx, script, stream)
			}
		}
	case m.Kind == "accept":
		s := &stage{script, make(chan struct{})}
		select {
		case p.stages <- s:
			<-s.done
		case <-ctx.Done():
		}
	}
}

func (p *Pool) scriptContext() context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.script
}

// converse answers each offer of the script with a route.
func (p *Pool) converse(script io.ReadWriter, m message) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p.mu.Lock()
	p.script = ctx
	p.mu.Unlock()
	for err := error(nil); err == nil && m.Offer != nil; m, err = read(script) {
		if write(script, p.publish(ctx, *m.Offer)) != nil {
			return
		}
	}
}

// publish sends the script's offer to the neighbours, and returns its route.
func (p *Pool) publish(ctx context.Context, o Offer) Route {
	o.Rate, o.Doubted = p.config.Standing()
	if !o.valid() {
		return Route{}
	}
	p.mu.Lock()
	o.steady(p.offers[p.config.Self])
	p.offers[p.config.Self] = o
	for _, peer := range p.neighbours {
		if !p.informing[peer] {
			p.informing[peer] = true
			go p.inform(ctx, peer)
		}
	}
	offers := maps.Clone(p.offers)
	p.mu.Unlock()
	return routeOf(p.config.Self, offers, p.config.Forced)
}

// inform sends offers until a neighbour has the latest one. After a failure, the next step tries again.
func (p *Pool) inform(ctx context.Context, to protocol.Peer) {
	var sent Offer
	for {
		p.mu.Lock()
		latest := p.offers[p.config.Self]
		if latest == sent {
			delete(p.informing, to)
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
		sent = latest
		if stream, err := p.config.Dial(ctx, to); err == nil {
			stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
			if write(stream, message{Kind: "offer", Offer: &latest}) == nil {
				_, _ = stream.Read(make([]byte, 1)) // closing first would discard the offer
			}
			stop()
			_ = stream.Close()
		}
	}
}

// Serve handles a stream of a neighbour, and closes it.
func (p *Pool) Serve(from protocol.Peer, stream io.ReadWriteCloser) {
	defer stream.Close()
	defer p.count(from, -1)
	if p.count(from, 1) > maxStreams {
		return
	}
	m, err := read(stream)
	switch ctx := p.scriptContext(); {
	case err != nil:
	case m.Kind == "offer" && m.Offer != nil && m.Offer.valid():
		p.mu.Lock()
		defer p.mu.Unlock()
		p.offers[from] = *m.Offer
	case m.Kind == "call" && ctx.Err() == nil:
		select {
		case s := <-p.stages:
			defer close(s.done)
			relay(ctx, s.script, stream)
		case <-ctx.Done():
		}
	}
}

// count changes the number of a neighbour's streams, and returns it.
func (p *Pool) count(peer protocol.Peer, change int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := p.streams[peer] + change
	if p.streams[peer] = open; open == 0 {
		delete(p.streams, peer)
	}
	return open
}

// relay passes messages in both directions until one side ends. The callers' closing both then ends the other copy.
func relay(ctx context.Context, a, b io.ReadWriter) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pass := func(from io.Reader, to io.Writer) {
		defer cancel()
		for buffer := make([]byte, 256<<10); copyMessage(from, to, buffer) == nil; {
		}
	}
	go pass(a, b)
	go pass(b, a)
	<-ctx.Done()
}

var errTooLong = errors.New("the message is too long")

func copyMessage(from io.Reader, to io.Writer, buffer []byte) error {
	var body json.RawMessage
	size, err := frame.ReadHead(from, &body, maxBody)
	if err != nil || size > maxBlob {
		return cmp.Or(err, errTooLong)
	}
	head, err := frame.Head(body, size)
	if err == nil {
		_, err = to.Write(head)
	}
	if err == nil {
		_, err = io.CopyBuffer(to, io.LimitReader(from, int64(size)), buffer) // the next head shows an early end
	}
	return err
}

func read(from io.Reader) (m message, err error) {
	size, err := frame.ReadHead(from, &m, maxBody)
	if size > 0 {
		err = errTooLong
	}
	return m, err
}

func write(to io.Writer, body any) error {
	head, err := frame.Head(body, 0)
	if err == nil {
		_, err = to.Write(head)
	}
	return err
}
