package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/seed"
)

// DefaultPort is the first port that a peer tries.
const DefaultPort = 4001

// A Reservation asks for a port.
type Reservation struct {
	Loopback bool `json:"loopback"`        // all peers of the run are on this machine
	Port     int  `json:"port,omitempty"`  // preferred; 0: the first free one from DefaultPort
	Exact    bool `json:"exact,omitempty"` // no other port will do
}

// An Endpoint says where a peer accepts connections.
type Endpoint struct {
	ID    string   `json:"id"`
	Port  int      `json:"port"`
	Hosts []string `json:"hosts"` // IP addresses or names, best first; one that forwards another port has :PORT
	// Running tells Dial that an agent has the port. It does not state its ID to a probe.
	Running bool `json:"running,omitempty"`
}

const loopback = "127.0.0.1"

// An Address is an IP address or a name, with a port.
type Address struct {
	Host string
	Port int
}

// String returns HOST:PORT.
func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

// ParseAddress parses HOST:PORT. Any other text is a host at the given port.
func ParseAddress(text string, port int) Address {
	name, digits, _ := net.SplitHostPort(text) // digits is empty after an error
	if given, err := strconv.ParseUint(digits, 10, 16); err == nil && given > 0 {
		return Address{name, int(given)}
	}
	return Address{text, port}
}

// Addresses returns the addresses at which other peers try the endpoint.
func (e Endpoint) Addresses() (all []Address) {
	for _, text := range e.Hosts {
		all = append(all, ParseAddress(text, e.Port))
	}
	return all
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
			ports = append(ports, DefaultPort+i)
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
	s.id = e.ID
	listener, port, err := s.bind(ctx, r, e.ID)
	if err != nil {
		return Endpoint{}, fmt.Errorf("%w: choose another one with port= in the host file", err)
	}
	e.Port = port
	go answer(listener, e.ID)
	if !r.Loopback {
		if s.udp, err = net.ListenUDP("udp", &net.UDPAddr{Port: port}); err == nil { // or else the agent reports it
			s.reserved = append(s.reserved, s.udp)
		}
		e.Hosts = forwarded(environ.Inherited(), port)
	}
	for _, addr := range gossip.ExpectedAddrs(Listen(e.Port, r.Loopback)) {
		if ip := strings.Split(addr, "/")[2]; !slices.Contains(e.Hosts, ip) {
			e.Hosts = append(e.Hosts, ip)
		}
	}
	return e, nil
}

// forwarded returns the public address of a port according to the variables of RunPod and Vast.ai.
func forwarded(env environ.List, port int) (addresses []string) {
	for _, names := range [][2]string{{"RUNPOD_PUBLIC_IP", "RUNPOD_TCP_PORT_"}, {"PUBLIC_IPADDR", "VAST_TCP_PORT_"}} {
		ip, public := env.Get(names[0]), env.Get(names[1]+strconv.Itoa(port))
		if ip != "" && public != "" {
			addresses = append(addresses, net.JoinHostPort(strings.TrimSpace(ip), public))
		}
	}
	return addresses
}

// bind reserves the first free port among the candidates.
func (s *server) bind(ctx context.Context, r Reservation, id string) (listener net.Listener, port int, err error) {
	ip := ""
	if r.Loopback {
		ip = loopback
	}
	err = errors.New("no port is given")
	for _, port := range r.candidates(id) {
		if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", Address{ip, port}.String()); err == nil {
			s.reserved = append(s.reserved, listener)
			return listener, port, nil
		}
	}
	return nil, 0, err
}

// release frees the reserved ports.
func (s *server) release() {
	for _, socket := range s.reserved {
		_ = socket.Close() // it has only answered probes
	}
	s.reserved = nil
}
