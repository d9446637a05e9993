package host

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/seed"
)

// A Reservation asks for a port.
type Reservation struct {
	Loopback bool `json:"loopback"`        // all peers of the run are on this machine
	Port     int  `json:"port,omitempty"`  // preferred; 0: the first free one from 4001
	Exact    bool `json:"exact,omitempty"` // no other port will do
}

// An Endpoint says where a peer accepts connections.
type Endpoint struct {
	ID    string   `json:"id"`
	Port  int      `json:"port"`
	Hosts []string `json:"hosts"` // IP addresses or names, best first
}

// Listen returns the value of network.listen.
func Listen(port int, loopback bool) []string {
	if loopback {
		return []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port)}
	}
	var addrs []string
	for _, ip := range []string{"/ip4/0.0.0.0", "/ip6/::"} {
		addrs = append(addrs, fmt.Sprintf("%s/tcp/%d", ip, port), fmt.Sprintf("%s/udp/%d/quic-v1", ip, port))
	}
	return addrs
}

// candidates returns the ports to try. A run on one machine picks by peer ID, so that two runs that start together do
// not collide, and below the ports that the system gives to outgoing connections.
func (r Reservation) candidates(id string) []int {
	random := seed.Stream(0, "port", id)
	var ports []int
	if r.Port != 0 {
		ports = append(ports, r.Port)
	}
	for i := 0; i < 256 && !r.Exact; i++ {
		if r.Loopback {
			ports = append(ports, 10000+random.IntN(22000))
		} else {
			ports = append(ports, 4001+i)
		}
	}
	return ports
}

func (s *server) listen(ctx context.Context, r Reservation) (Endpoint, error) {
	s.release()
	dir := s.place.runDir()
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		return Endpoint{}, err
	}
	key, err := gossip.LoadOrCreateKey(dir.path(IdentityFile))
	if err != nil {
		return Endpoint{}, err
	}
	e := Endpoint{ID: string(key.Peer())}
	ip := ""
	if r.Loopback {
		ip = "127.0.0.1"
	}
	for _, e.Port = range r.candidates(e.ID) {
		if s.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", e.at(ip)); err == nil {
			break
		}
	}
	if s.listener == nil {
		return Endpoint{}, fmt.Errorf("%w: choose another one with port= in the host file", err)
	}
	go answer(s.listener, e.ID)
	for _, addr := range gossip.ExpectedAddrs(Listen(e.Port, r.Loopback)) {
		if ip := strings.Split(addr, "/")[2]; !slices.Contains(e.Hosts, ip) {
			e.Hosts = append(e.Hosts, ip)
		}
	}
	return e, nil
}

func (e Endpoint) at(host string) string { return net.JoinHostPort(host, strconv.Itoa(e.Port)) }

// answer sends the peer's ID to each connection, because another network may have a machine at the same address.
func answer(listener net.Listener, id string) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(conn, id) // the dialling host reports a failure
		_ = conn.Close()
	}
}

// release frees the reserved port.
func (s *server) release() {
	if s.listener != nil {
		_ = s.listener.Close() // nothing was written to it
		s.listener = nil
	}
}

// dialTimeout allows for two lost packets in a TCP handshake.
const dialTimeout = 5 * time.Second

// dial returns the IDs of the endpoints that answer.
func dial(ctx context.Context, endpoints []Endpoint) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var mu sync.Mutex
	var group sync.WaitGroup
	reached := []string{}
	for _, e := range endpoints {
		ctx, found := context.WithCancel(ctx)
		defer found()
		for _, host := range e.Hosts {
			group.Go(func() {
				if answers(ctx, e.at(host), e.ID) {
					found()
					mu.Lock()
					defer mu.Unlock()
					reached = append(reached, e.ID)
				}
			})
		}
	}
	group.Wait()
	return reached, nil
}

func answers(ctx context.Context, addr, id string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	got := make([]byte, len(id))
	_, err = io.ReadFull(conn, got)
	return err == nil && string(got) == id
}
