package gossip

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	crand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/bench"
	"github.com/starling-ml/starling/wire"
)

// BenchmarkFrames alternates between sending 100 MB of acknowledged messages over loopback and sending the same bytes
// over plain TLS 1.3 into a reused buffer, with one-byte acknowledgements. Both have the same number of messages
// outstanding. tls-ratio is the mesh's throughput relative to TLS, and cpu-ratio its bytes per CPU second. With
// ways=2 both peers send at once, and TLS has a connection for each direction.
func BenchmarkFrames(b *testing.B) {
	for _, megabytes := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("estimate=%dMB", megabytes), func(b *testing.B) {
			params := slices.Repeat([]float32{1}, megabytes*1e6/4)
			compareWithTLS(b, withModel(len(params), false), 1, func(seq uint64) consensus.Message {
				return consensus.Estimate{Seq: seq, Params: params}
			})
		})
	}
	for name, kind := range map[string]protocol.FragmentKind{"ask": protocol.FragmentAsk, "part": protocol.FragmentPart} {
		b.Run("fragment="+name, func(b *testing.B) {
			const params = 100e6
			data := bytes.Repeat([]byte{1}, fragment.NewLayout(params).MaxData(kind, 0))
			compareWithTLS(b, withModel(params, true), 8, func(seq uint64) consensus.Message {
				return testFragment(kind, seq, data)
			})
		})
	}
}

func compareWithTLS(b *testing.B, model func(*Config), burst int, message func(seq uint64) consensus.Message) {
	size := wire.BulkSize(message(0))
	for ways := 1; ways <= 2; ways++ {
		b.Run(fmt.Sprint("ways=", ways), func(b *testing.B) {
			peers := []*testPeer{newPeer(b, "a", model), newPeer(b, "b", model)}
			peers[0].discard, peers[1].discard = true, true
			connect(b, peers...)
			var mesh, plain []func()
			for i := range ways {
				mesh = append(mesh, meshSender(b, peers[i], peers[1-i], burst, message))
				plain = append(plain, tlsSender(b, burst, size))
			}
			alternate(b, burst*size, mesh, plain)
		})
	}
}

// BenchmarkSlowNeighbour exchanges estimates between a hub and a fast neighbour. alone-ratio is their throughput while
// the hub exchanges the same estimates with a neighbour on an 8 Mbit/s link, relative to that of a hub without one.
func BenchmarkSlowNeighbour(b *testing.B) {
	for _, megabytes := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("estimate=%dMB", megabytes), func(b *testing.B) {
			params := slices.Repeat([]float32{1}, megabytes*1e6/4)
			message := func(seq uint64) consensus.Message { return consensus.Estimate{Seq: seq, Params: params} }
			peer := func(name string, bandwidth float64) *testPeer {
				p := newPeer(b, name, withModel(len(params), false), func(c *Config) {
					c.Upload, c.Download = bandwidth, bandwidth
				})
				p.discard = true
				return p
			}
			exchange := func(hub, fast *testPeer, toFast func(uint64) consensus.Message) []func() {
				return []func(){meshSender(b, hub, fast, 1, toFast), meshSender(b, fast, hub, 1, message)}
			}
			pair := []*testPeer{peer("a", 0), peer("b", 0)}
			hub, fast, slow := peer("hub", 0), peer("fast", 0), peer("slow", 1e6)
			connect(b, pair...)
			connect(b, hub, fast, slow)
			alone := exchange(pair[0], pair[1], message)
			beside := exchange(hub, fast, func(seq uint64) consensus.Message {
				hub.mesh.Send(slow.id(), message(seq), true)
				slow.mesh.Send(hub.id(), message(seq), true)
				return message(seq)
			})
			bench.Rounds(b, func() map[string]float64 {
				base, took := runSenders(alone, 100/megabytes).wall, runSenders(beside, 100/megabytes).wall
				return map[string]float64{"ns/op": float64(took), "alone-ratio": base.Seconds() / took.Seconds()}
			})
		})
	}
}

// alternate times two groups of concurrent senders. Each call of a sender transfers size bytes.
func alternate(b *testing.B, size int, mesh, plain []func()) {
	bursts := max(1, 100e6/size)
	total := float64(len(mesh) * bursts * size)
	round := func() map[string]float64 {
		ours, theirs := runSenders(mesh, bursts), runSenders(plain, bursts)
		return map[string]float64{
			"ns/op":     float64(ours.wall),
			"tls-ratio": theirs.wall.Seconds() / ours.wall.Seconds(), "cpu-ratio": theirs.cpu.Seconds() / ours.cpu.Seconds(),
			"mesh-MB/s": total / ours.wall.Seconds() / 1e6, "tls-MB/s": total / theirs.wall.Seconds() / 1e6,
		}
	}
	for range 2 { // let the flow-control windows and the heap grow
		round()
	}
	bench.Rounds(b, round)
}

// runSenders calls each sender n times. The senders run concurrently.
func runSenders(senders []func(), n int) elapsed {
	start, before := time.Now(), cpuTime()
	var running sync.WaitGroup
	for _, send := range senders {
		running.Go(func() {
			for range n {
				send()
			}
		})
	}
	running.Wait()
	return elapsed{time.Since(start), cpuTime() - before}
}

// elapsed is wall time and CPU time. The latter is less sensitive to machine load.
type elapsed struct{ wall, cpu time.Duration }

func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// meshSender returns a function that sends a burst of messages and waits for their acknowledgements.
func meshSender(b testing.TB, from, to *testPeer, burst int, message func(seq uint64) consensus.Message) func() {
	var seq uint64
	return func() {
		for range burst {
			seq++
			m := message(seq)
			if f, ok := m.(consensus.Fragment); ok {
				to.mesh.Send(from.id(), requestFor(f.Kind), false)
			}
			from.mesh.Send(to.id(), m, false)
		}
		await(b, from, func(d Delivered) bool { return d.To == to.id() && d.Seq == seq })
	}
}

// tlsSender is like meshSender for plain TLS.
func tlsSender(b *testing.B, burst, size int) func() {
	client, server := tlsPair(b)
	b.Cleanup(func() {
		client.Close()
		server.Close()
	})
	go func() {
		buffer := make([]byte, size)
		for {
			if _, err := io.ReadFull(server, buffer); err != nil {
				return
			}
			server.Write(buffer[:1])
		}
	}()
	payload, acks := bytes.Repeat([]byte{1}, size), make([]byte, burst)
	return func() {
		for range burst {
			if _, err := client.Write(payload); err != nil {
				b.Fatal(err)
			}
		}
		if _, err := io.ReadFull(client, acks); err != nil {
			b.Fatal(err)
		}
	}
}

// tlsPair connects two ends of TLS 1.3 with AES-GCM through a loopback socket.
func tlsPair(b *testing.B) (client, server net.Conn) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), crand.Reader)
	if err != nil {
		b.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(crand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		b.Fatal(err)
	}
	config := &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		InsecureSkipVerify: true, MinVersion: tls.VersionTLS13,
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		c, err := listener.Accept()
		if err == nil {
			err = c.(*tls.Conn).Handshake()
		}
		if err != nil {
			b.Error(err)
		}
		accepted <- c
	}()
	if client, err = tls.Dial("tcp", listener.Addr().String(), config); err != nil {
		b.Fatal(err)
	}
	return client, <-accepted
}

// BenchmarkHosts256 connects 256 hosts in one process over an exponential graph and reports the time
// until the last of the 1,920 links is up, and the memory for all.
func BenchmarkHosts256(b *testing.B) {
	const n = 256
	for range b.N {
		before := heap()
		start := time.Now()
		peers := make([]*testPeer, n)
		for i := range peers {
			peers[i] = newPeer(b, fmt.Sprint("peer", i), func(c *Config) {
				c.Timing.Heartbeat, c.Timing.DeadAfter = 5*time.Second, time.Minute
				c.Fixed = true
			})
			peers[i].discard = true
		}
		edges := exponential(b, peers)
		for _, p := range peers {
			for range p.mesh.degree() {
				next[Up](b, p)
			}
		}
		took := time.Since(start)
		b.ReportMetric(took.Seconds(), "s/mesh")
		b.ReportMetric(float64(edges), "links")
		b.ReportMetric((heap()-before)/n/1e3, "kB/host")
		b.ReportMetric(float64(runtime.NumGoroutine())/n, "goroutines/host")
		for _, p := range peers {
			go p.mesh.Close()
		}
		for _, p := range peers {
			<-p.ended
		}
	}
}

func heap() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapInuse + m.StackInuse)
}

// exponential joins each peer with those 1, 2, 4, ... places away and returns the number of links.
func exponential(b *testing.B, peers []*testPeer) int {
	n, links := len(peers), 0
	neighbours := make([]map[int]bool, n)
	for i := range neighbours {
		neighbours[i] = map[int]bool{}
	}
	for i := range peers {
		for step := 1; step < n; step *= 2 {
			j := (i + step) % n
			neighbours[i][j], neighbours[j][i] = true, true
		}
	}
	for i, p := range peers {
		var ids []consensus.Peer
		for j := range neighbours[i] {
			p.mesh.host.Peerstore().AddAddrs(peers[j].key.id, peers[j].mesh.host.Addrs(), time.Hour)
			ids = append(ids, peers[j].id())
		}
		links += len(ids)
		if err := p.mesh.SetNeighbours(1, ids); err != nil {
			b.Fatal(err)
		}
	}
	return links / 2
}

// degree is the number of links the mesh keeps.
func (m *Mesh) degree() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.links)
}
