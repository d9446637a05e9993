package gossip

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// testTimeout bounds how long a test waits for something that must happen.
const testTimeout = 30 * time.Second

// testPeer is a mesh with a reader that records its events.
type testPeer struct {
	mesh *Mesh
	key  Key

	mu      sync.Mutex
	log     []Event
	changed chan struct{}
	read    int // number of events consumed by await
	ended   chan struct{}
	discard bool // drop Inbound events, to save memory in benchmarks
	// replicas holds the newest discarded vector of each neighbour.
	replicas map[consensus.Peer][]float32
	// snapshots, if set, answers Wanted events.
	snapshots func() []consensus.Snapshot
}

var testSignature = wire.Signature{{Name: "w", Shape: []int{3}}, {Name: "b", Shape: []int{1}}}

func testConfig(t testing.TB, name string) Config {
	key, err := NewKey(rand.NewChaCha8([32]byte([]byte(name + "................................")[:32])))
	if err != nil {
		t.Fatal(err)
	}
	return Config{
		Key:     key,
		Hello:   wire.Hello{Software: "test", Name: name, RunName: t.Name(), Signature: testSignature},
		Listen:  []string{"/ip4/127.0.0.1/tcp/0"},
		Minimal: true,
		Timing: Timing{
			Heartbeat: 200 * time.Millisecond, DeadAfter: 10 * time.Second, DialDelay: 500 * time.Millisecond,
			RetryMin: 20 * time.Millisecond, RetryMax: time.Second, AnnounceEvery: 300 * time.Millisecond,
		},
	}
}

func newPeer(t testing.TB, name string, change ...func(*Config)) *testPeer {
	t.Helper()
	c := testConfig(t, name)
	for _, f := range change {
		f(&c)
	}
	return openPeer(t, c)
}

func openPeer(t testing.TB, c Config) *testPeer {
	t.Helper()
	mesh, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	p := &testPeer{mesh: mesh, key: c.Key, changed: make(chan struct{}), ended: make(chan struct{})}
	p.replicas = map[consensus.Peer][]float32{}
	go p.record()
	t.Cleanup(func() {
		mesh.Close()
		<-p.ended
	})
	return p
}

func (p *testPeer) record() {
	defer close(p.ended)
	for event := range p.mesh.Events() {
		if in, ok := event.(Inbound); ok && p.discard {
			p.recycle(in)
			continue
		}
		if wanted, ok := event.(Wanted); ok {
			p.answer(wanted)
			continue
		}
		p.mu.Lock()
		p.log = append(p.log, event)
		close(p.changed)
		p.changed = make(chan struct{})
		p.mu.Unlock()
	}
}

// recycle returns the payload of a message to the mesh. Like an agent, it keeps each neighbour's newest vector.
func (p *testPeer) recycle(in Inbound) {
	switch m := in.Message.(type) {
	case consensus.Fragment:
		p.mesh.Recycle(m.Data)
	case consensus.Estimate:
		p.mesh.RecycleEstimate(consensus.Estimate{Params: p.replicas[in.From], Frame: m.Frame})
		p.replicas[in.From] = m.Params
	}
}

func (p *testPeer) setSnapshots(has func() []consensus.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snapshots = has
}

func (p *testPeer) answer(wanted Wanted) {
	p.mu.Lock()
	has := p.snapshots
	p.mu.Unlock()
	if has == nil {
		wanted.Answer(nil)
		return
	}
	wanted.Answer(has())
}

func (p *testPeer) id() consensus.Peer { return p.mesh.ID() }

// next consumes events up to the next one of type E.
func next[E Event](t testing.TB, p *testPeer) E {
	t.Helper()
	return await(t, p, func(E) bool { return true })
}

// await consumes events up to the next one of type E that satisfies wanted.
func await[E Event](t testing.TB, p *testPeer, wanted func(E) bool) E {
	t.Helper()
	timeout := time.After(testTimeout)
	for {
		p.mu.Lock()
		for p.read < len(p.log) {
			event, ok := p.log[p.read].(E)
			p.read++
			if ok && wanted(event) {
				p.mu.Unlock()
				return event
			}
		}
		changed := p.changed
		log := p.log
		p.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
			t.Fatalf("%s never saw the %T it waited for; of %d events the last are %.2000s",
				p.mesh.config.Hello.Name, *new(E), len(log), fmt.Sprintf("%+v", log[max(0, len(log)-10):]))
		}
	}
}

// connect links every pair of peers and waits for the links to come up.
func connect(t testing.TB, peers ...*testPeer) {
	t.Helper()
	for i, p := range peers {
		var others []consensus.Peer
		for j, other := range peers {
			if i != j {
				addAddrs(p.mesh, other.mesh)
				others = append(others, other.id())
			}
		}
		if err := p.mesh.SetNeighbours(1, others); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range peers {
		for range len(peers) - 1 {
			next[Up](t, p)
		}
	}
}

func estimate(seq uint64) consensus.Estimate {
	return consensus.Estimate{Seq: seq, Round: seq, Params: []float32{1, 2, 3, float32(seq)}}
}

// refusingAddr reserves a loopback port for the test without listening on it, so connections to it are refused.
func refusingAddr(t *testing.T) string {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(socket) })
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("/ip4/127.0.0.1/tcp/", bound.(*syscall.SockaddrInet4).Port)
}

func peerIDs(members []Member) []consensus.Peer {
	var peers []consensus.Peer
	for _, m := range members {
		peers = append(peers, m.Peer)
	}
	return peers
}

// addAddrs tells m how to dial other.
func addAddrs(m, other *Mesh) {
	m.host.Peerstore().AddAddrs(other.host.ID(), other.host.Addrs(), time.Hour)
}

// TestMain fails if the tests leak a goroutine.
func TestMain(m *testing.M) {
	testkit.Overlap(6)
	goleak.VerifyTestMain(m,
		// A dependency of libp2p starts this goroutine at initialisation.
		goleak.IgnoreTopFunction("go.opencensus.io/stats/view.(*worker).start"),
	)
}
