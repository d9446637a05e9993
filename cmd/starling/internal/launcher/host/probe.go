package host

// This file tries the paths between peers in the ways that their agents will: TCP from either side, and UDP from both
// sides at once, which passes firewalls that admit only replies.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// A Reach says how a peer has reached another.
type Reach struct {
	TCP string        `json:"tcp,omitempty"` // the address that has answered; empty if only UDP passes
	RTT time.Duration `json:"rtt"`
}

const (
	// dialTimeout allows for two lost packets in a TCP handshake.
	dialTimeout = 5 * time.Second
	// agentGreeting is what libp2p sends first.
	agentGreeting = "\x13/multistream/1.0.0\n"
	// A measurement ends after sampleBytes or sampleTime.
	sampleBytes = 8 << 20
	sampleTime  = time.Second
)

// answer sends the peer's ID to each connection, because another network may have a machine at the same address. It
// then echoes, for Measure.
func answer(listener net.Listener, id string) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() { // the dialling host reports any failure
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(dialTimeout))
			_, _ = io.WriteString(conn, id)
			_, _ = io.CopyN(conn, conn, sampleBytes)
		}()
	}
}

// dial returns the endpoints that answer, by their IDs. All peers must call it at about the same time.
func (s *server) dial(ctx context.Context, endpoints []Endpoint) (map[string]Reach, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	overUDP := make(chan map[string]Reach)
	go func() { overUDP <- s.probeUDP(ctx, endpoints) }()
	overTCP := probeTCP(ctx, endpoints)
	if len(overTCP) == len(endpoints) || s.udp == nil {
		cancel()
	}
	reached := <-overUDP
	maps.Copy(reached, overTCP)
	return reached, nil
}

func probeTCP(ctx context.Context, endpoints []Endpoint) map[string]Reach {
	var mu sync.Mutex
	var group sync.WaitGroup
	reached := map[string]Reach{}
	for _, e := range endpoints {
		ctx, found := context.WithCancel(ctx)
		defer found()
		for _, addr := range e.Addresses() {
			group.Go(func() {
				if reach, ok := answers(ctx, addr.String(), e); ok {
					found()
					mu.Lock()
					defer mu.Unlock()
					reached[e.ID] = reach
				}
			})
		}
	}
	group.Wait()
	return reached
}

func answers(ctx context.Context, addr string, e Endpoint) (Reach, bool) {
	began := time.Now() // the handshake and the answer take one round trip each
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return Reach{}, false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	want := e.ID
	if e.Running {
		want = agentGreeting
	}
	got := make([]byte, len(want))
	_, err = io.ReadFull(conn, got)
	return Reach{TCP: addr, RTT: time.Since(began) / 2}, err == nil && string(got) == want
}

// A datagram asks the peer To for an answer, or is that answer.
type datagram struct {
	To     string        `json:"to"`
	Sent   time.Duration `json:"sent"` // on the clock of the asking peer
	Answer bool          `json:"answer"`
}

// probeUDP sends datagrams from the peer's own port until ctx ends.
func (s *server) probeUDP(ctx context.Context, endpoints []Endpoint) map[string]Reach {
	reached, began := map[string]Reach{}, time.Now()
	if s.udp == nil {
		return reached
	}
	for _, e := range endpoints {
		for _, addr := range e.Addresses() {
			go askUDP(ctx, s.udp, addr, e.ID, began)
		}
	}
	context.AfterFunc(ctx, func() { _ = s.udp.SetReadDeadline(time.Now()) })
	for buffer := make([]byte, 256); ; {
		n, from, err := s.udp.ReadFromUDP(buffer)
		var d datagram
		switch {
		case err != nil:
			return reached
		case json.Unmarshal(buffer[:n], &d) != nil:
		case d.Answer && slices.ContainsFunc(endpoints, func(e Endpoint) bool { return e.ID == d.To }):
			reached[d.To] = Reach{RTT: time.Since(began) - d.Sent}
		case !d.Answer && d.To == s.id:
			d.Answer = true
			d.send(s.udp, from)
		}
	}
}

func askUDP(ctx context.Context, socket *net.UDPConn, addr Address, id string, began time.Time) {
	to, err := net.ResolveUDPAddr("udp", addr.String())
	for ; err == nil && ctx.Err() == nil; time.Sleep(dialTimeout / 20) {
		datagram{To: id, Sent: time.Since(began)}.send(socket, to)
	}
}

func (d datagram) send(socket *net.UDPConn, to *net.UDPAddr) {
	text, _ := json.Marshal(d)         //nolint:errchkjson // plain
	_, _ = socket.WriteToUDP(text, to) // a failure is like a lost packet
}

func measure(ctx context.Context, addr string) (float64, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return 0, err
	}
	return Measure(conn), nil
}

// Measure returns the bytes per second that a connection to a reserved port carries in both directions at once. It
// closes the connection.
func Measure(conn io.ReadWriteCloser) float64 {
	defer conn.Close()
	defer time.AfterFunc(sampleTime, func() { _ = conn.Close() }).Stop()
	began := time.Now()
	go func() { _, _ = io.CopyN(conn, rand.Reader, sampleBytes) }() // ssh may compress zeros
	n, _ := io.CopyN(io.Discard, conn, sampleBytes)                 // it fails after sampleTime
	return float64(n) / time.Since(began).Seconds()
}
