package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

// delays gives the links of real peers a latency. Each peer dials each neighbour through a proxy of its own, which
// delays the bytes of either direction by the latency of their sender.
type delays struct {
	ports map[[2]int]int // of the proxies, by the vertices that dial and that listen
	// decoy is a port that hangs up. Peers announce it, so that no neighbour learns a path without a delay.
	decoy int
	seed  uint64

	ctx     context.Context // done at close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// longestDelay returns the longest time that a link may add. It is 0 for a plan of the virtual runtime, whose default
// latency stands for that of loopback.
func longestDelay(plan *testnet.Plan) (longest time.Duration) {
	if plan.Runtime == testnet.VirtualTime {
		return 0
	}
	for _, m := range plan.Members {
		longest = max(longest, m.Link.Latency.Std()+m.Link.Jitter.Std())
	}
	return longest
}

// newDelays starts the proxies for peers that listen on the given ports.
func newDelays(plan *testnet.Plan, ports []int) (_ *delays, err error) {
	d := &delays{ports: map[[2]int]int{}, seed: plan.Seed}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			d.close()
		}
	}()
	if d.decoy, err = d.listen(func(net.Conn) {}); err != nil {
		return nil, err
	}
	for from := range plan.Members {
		for _, to := range plan.Graph.Neighbours(from) {
			serve := func(in net.Conn) { d.relay(in, ports[to], plan.Members[from].Link, plan.Members[to].Link) }
			if d.ports[[2]int{from, to}], err = d.listen(serve); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

// listen calls serve for each connection to a new port on loopback, and closes the connection afterwards.
func (d *delays) listen(serve func(net.Conn)) (port int, err error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return 0, fmt.Errorf("open a port for a link with latency: %w: use fewer peers or a sparser graph", err)
	}
	context.AfterFunc(d.ctx, func() { _ = listener.Close() })
	d.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil { // such as too many open files; the peer dials again
				time.Sleep(pollInterval)
				continue
			}
			d.running.Go(func() {
				defer conn.Close()
				serve(conn)
			})
		}
	})
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// relay connects a dialling peer to a port, until either side hangs up.
func (d *delays) relay(in net.Conn, port int, dialler, listener settings.Link) {
	out, err := new(net.Dialer).DialContext(d.ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return // that peer is not running
	}
	ctx, hangUp := context.WithCancel(d.ctx)
	defer hangUp()
	d.running.Go(func() { d.forward(ctx, hangUp, out, in, dialler) })
	d.running.Go(func() { d.forward(ctx, hangUp, in, out, listener) })
	<-ctx.Done()
	_ = out.Close() // the caller closes in
}

// A direction of a connection has at most maxChunks of chunkBytes in flight.
const (
	chunkBytes = 64 << 10
	maxChunks  = 1024
)

// forward copies bytes in order after the latency of a link. It calls hangUp when the last have arrived.
func (d *delays) forward(ctx context.Context, hangUp func(), to, from net.Conn, link settings.Link) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	defer hangUp()
	flight := make(chan chunk, maxChunks)
	d.running.Go(func() {
		defer close(flight)
		random := seed.Stream(d.seed, "jitter", from.LocalAddr().String())
		for buffer := make([]byte, chunkBytes); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			jitter := time.Duration(float64(link.Jitter.Std()) * (2*random.Float64() - 1))
			select {
			case flight <- chunk{slices.Clone(buffer[:n]), time.Now().Add(link.Latency.Std() + jitter)}:
			case <-ctx.Done():
				return
			}
		}
	})
	for c := range flight {
		select {
		case <-time.After(time.Until(c.due)):
		case <-ctx.Done():
			return
		}
		if _, err := to.Write(c.data); err != nil {
			return
		}
	}
}

// close stops the proxies. It does nothing if d is nil.
func (d *delays) close() {
	if d != nil {
		d.cancel()
		d.running.Wait()
	}
}
