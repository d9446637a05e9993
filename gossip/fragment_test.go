package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

func withModel(params int, fragments bool) func(*Config) {
	return func(c *Config) {
		c.Hello.Signature, c.Fragments = wire.Signature{{Name: "w", Shape: []int{params}}}, fragments
	}
}

var fragmented = withModel(1e9, true)

func testFragment(kind protocol.FragmentKind, seq uint64, data []byte) consensus.Fragment {
	return consensus.Fragment{Kind: kind, Seq: seq, Phase: protocol.PhaseTraining, Data: data}
}

// requestFor returns the message that requests an ask or a part.
func requestFor(kind protocol.FragmentKind) consensus.Fragment {
	if kind == protocol.FragmentAsk {
		return testFragment(protocol.FragmentAccept, 0, nil)
	}
	return testFragment(protocol.FragmentFetch, 0, nil)
}

// inStar runs a test in virtual time on connected peers. Only the first has an upload limit.
func inStar(t *testing.T, n int, upload float64, test func(t *testing.T, hub *testPeer, others []*testPeer)) {
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		var peers []*testPeer
		for host := range n {
			c := sim.config(t, host)
			fragmented(&c)
			c.Upload, upload = upload, 0
			peers = append(peers, openPeer(t, c))
		}
		connect(t, peers...)
		test(t, peers[0], peers[1:])
	})
}

// The largest honest burst arrives whole and in order, in a few round trips.
func TestFragmentBurst(t *testing.T) {
	inStar(t, 2, 0, func(t *testing.T, a *testPeer, others []*testPeer) {
		b, sent, start := others[0], map[bool][]consensus.Fragment{}, time.Now()
		for index := range protocol.MaxFragments {
			for kind := protocol.FragmentStatus; kind <= protocol.FragmentPart; kind++ {
				f := testFragment(kind, 0, nil)
				if f.Index = index; kind.HasData() {
					f.Seq, f.Data = uint64(len(sent[true])+1), []byte{byte(index)}
				}
				sent[kind.HasData()] = append(sent[kind.HasData()], f)
				a.mesh.Send(b.id(), f, true)
			}
		}
		got := map[bool][]consensus.Fragment{}
		for range len(sent[true]) + len(sent[false]) {
			f := next[Inbound](t, b).Message.(consensus.Fragment)
			got[f.Kind.HasData()] = append(got[f.Kind.HasData()], f)
		}
		if !reflect.DeepEqual(got, sent) {
			t.Error("the messages changed or were reordered")
		}
		var total int64
		for _, f := range sent[true] {
			d := next[Delivered](t, a)
			if total += int64(d.Bytes); d.Seq != f.Seq {
				t.Fatalf("%+v, want seq %d", d, f.Seq)
			}
		}
		if stats := b.mesh.Stats(); stats.ReceivedFrame != total || saw[Rejected](b) {
			t.Errorf("%d bytes were delivered: %+v", total, stats)
		}
		if took := time.Since(start); took > 20*oneWay {
			t.Errorf("the burst took %v of virtual time", took)
		}
	})
}

// Busy links share the whole upload limit equally, whatever the size of their messages.
func TestFragmentsShareUploadLimit(t *testing.T) {
	const limit, seconds = 500_000, 4
	for _, sizes := range [][]int{{70_000}, {70_000, 5000}, {70_000, 5000, 30_000}} {
		t.Run(fmt.Sprint(len(sizes), " of 3 busy"), func(t *testing.T) {
			inStar(t, 4, limit, func(t *testing.T, hub *testPeer, others []*testPeer) {
				for i, size := range sizes {
					for seq := range uint64(3 * limit * seconds / 2 / size) {
						hub.mesh.Send(others[i].id(), testFragment(protocol.FragmentPart, seq+1, make([]byte, size)), false)
					}
				}
				time.Sleep(seconds * time.Second)
				for i, size := range sizes {
					share := float64(others[i].mesh.Stats().ReceivedFrame) * float64(len(sizes)) / (limit * seconds)
					if share < 0.9 || share > 1.05 {
						t.Errorf("messages of %d bytes got %.2f of an equal share", size, share)
					}
				}
			})
		})
	}
}

func TestBadFragmentsAreAnswered(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", withModel(2048, true))
	s := newRawPeer(t, a)
	mine, _ := s.link()
	for _, test := range []struct {
		kind protocol.FragmentKind
		ack  wire.Ack
	}{
		{protocol.FragmentPart, wire.Ack{Seq: 5}},
		{protocol.FragmentPart, wire.Ack{Seq: 5, Reason: wire.Replay}},
		{protocol.FragmentPart, wire.Ack{Seq: 4, Reason: wire.Replay}},
		{protocol.FragmentAsk, wire.Ack{Seq: 6, Reason: wire.Size}},
		{99, wire.Ack{Seq: 7, Reason: wire.Schema}},
		{protocol.FragmentPart, wire.Ack{Seq: 8}},
	} {
		part := testFragment(protocol.FragmentPart, test.ack.Seq, make([]byte, 1024))
		b, err := a.mesh.host.Format.Append(nil, wire.Frame{Message: part})
		if err != nil {
			t.Fatal(err)
		}
		const kindAt = 16 + 41 + 8
		b[kindAt], b = byte(test.kind), b[:len(b)-4]
		writeRaw(t, mine, binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))))
		s.expect(mine, test.ack)
	}
	for _, want := range []uint64{5, 8} {
		if got, _ := consensus.Bulk(next[Inbound](t, a).Message); got != want {
			t.Errorf("message %d was delivered, want %d", got, want)
		}
	}
}

func TestMisplacedDataEndsTheLink(t *testing.T) {
	t.Parallel()
	part := testFragment(protocol.FragmentPart, 1, make([]byte, 16))
	for name, test := range map[string]struct {
		fragments, control bool
		message            consensus.Message
		reason             wire.Reason
	}{
		"estimate among fragments": {true, false, estimate(1), wire.Schema},
		"fragment among estimates": {false, false, part, wire.Size},
		"data on control stream":   {true, true, part, wire.Schema},
		"control on bulk stream":   {true, false, requestFor(part.Kind), wire.Schema},
		"oversized":                {true, false, testFragment(part.Kind, 1, make([]byte, 100_000)), wire.Size},
	} {
		t.Run(name, func(t *testing.T) {
			a := newPeer(t, "a", withModel(4, test.fragments), func(c *Config) {
				c.Timing.DeadAfter = 2 * testTimeout // so that the raw peer's silence does not end the link
			})
			stream, control := newRawPeer(t, a).link()
			if test.control {
				stream = control
			}
			f := a.mesh.host.Format
			if _, f.Fragments = test.message.(consensus.Fragment); f.Fragments {
				f.Params = 1e6
			}
			packet, err := f.Append(nil, wire.Frame{Message: test.message})
			if err != nil {
				t.Fatal(err)
			}
			stream.Raw.Write(packet) // fails if the receiver refuses the header before the rest is written
			next[Down](t, a)
			if got := a.mesh.Stats().Rejected; got[test.reason] != 1 || saw[Inbound](a) {
				t.Errorf("rejected %v, delivered: %t", got, saw[Inbound](a))
			}
		})
	}
}

// Either end prevents a state transfer in a run that exchanges fragments.
func TestNoStateWithFragments(t *testing.T) {
	t.Parallel()
	for _, atDonor := range []bool{true, false} {
		donor := newPeer(t, "donor", withModel(4, atDonor))
		donor.setSnapshots(func() []consensus.Snapshot {
			return []consensus.Snapshot{{Origin: donor.id(), Round: 1, Params: make([]float32, 4)}}
		})
		joiner := newPeer(t, "joiner", withModel(4, !atDonor), func(c *Config) { c.Peers = donor.mesh.Addrs() })
		if _, err := joiner.mesh.FetchState(t.Context(), 0); !errors.Is(err, ErrNoState) {
			t.Errorf("fragments at the donor: %t: error %v", atDonor, err)
		}
	}
}

// The flood limit delays fragments only if the receiver has not requested them.
func TestOnlyUnrequestedFragmentsAreLimited(t *testing.T) {
	testkit.Slow(t)
	inStar(t, 2, 0, func(t *testing.T, a *testPeer, others []*testPeer) {
		b, seq := others[0], uint64(0)
		open := &b.mesh.link(a.key.id).current().requests
		for _, requested := range []bool{true, false} {
			for range 40 {
				for range protocol.MaxFragments {
					if seq++; requested {
						open.add(requestFor(protocol.FragmentPart)) // sending it would raise the limit itself
					}
					a.mesh.Send(b.id(), testFragment(protocol.FragmentPart, seq, []byte{1}), false)
				}
				await(t, a, func(d Delivered) bool { return d.Seq == seq })
			}
			if limited := b.mesh.Stats().Rejected[wire.Rate] > 0; limited == requested {
				t.Errorf("requested: %t, limited: %t", requested, limited)
			}
		}
	})
}

// blockEvents stops a peer's reader of Events until resume is called.
func blockEvents(t *testing.T, p *testPeer) (resume func()) {
	ctx, resume := context.WithCancel(t.Context())
	p.mesh.queue.put(Wanted{Answer: func([]consensus.Snapshot) { <-ctx.Done() }})
	p.mesh.queue.put(Heard{}) // occupies dispatch
	return resume
}

// A neighbour is not silent while its heartbeats wait behind messages that this peer has no room for.
func TestBackPressureKeepsTheLink(t *testing.T) {
	inStar(t, 2, 0, func(t *testing.T, a *testPeer, others []*testPeer) {
		b, deadAfter := others[0], DefaultTiming().DeadAfter
		resume := blockEvents(t, b)
		for range maxQueuedMessages + 1 {
			a.mesh.Send(b.id(), requestFor(protocol.FragmentPart), false)
		}
		time.Sleep(3 * deadAfter)
		resume()
		if time.Sleep(deadAfter + DefaultTiming().Heartbeat/2); saw[Down](b) {
			t.Fatalf("%+v", next[Down](t, b))
		}
		if b.mesh.link(a.key.id).current().activity.Idle() == 0 {
			t.Error("the idle time is still paused")
		}
	})
}

// An ended session drops the message that waits for room. Otherwise each reconnection would hold one more.
func TestEndedSessionStopsWaiting(t *testing.T) {
	for size, room := range map[int]int{1: maxQueuedBulk, maxQueuedBytes: 1} {
		inStar(t, 2, 0, func(t *testing.T, a *testPeer, others []*testPeer) {
			defer blockEvents(t, a)()
			s := a.mesh.link(others[0].key.id).current()
			var returned atomic.Int64
			for range room + 1 {
				go func() {
					s.deliver(Inbound{From: s.link.peer, Bytes: size}, true)
					returned.Add(1)
				}()
			}
			synctest.Wait()
			queued := returned.Load()
			s.link.end(s, DownLost, "")
			if synctest.Wait(); queued != int64(room) || returned.Load() != queued+1 {
				t.Errorf("%d bytes: %d of %d calls returned before the end, %d after", size, queued, room+1, returned.Load())
			}
		})
	}
}

// While nobody reads the events, all neighbours together get only maxQueuedBytes acknowledged.
func TestQueuedBytesAreBounded(t *testing.T) {
	t.Parallel()
	const senders, each = 3, 2
	hub, data := newPeer(t, "hub", fragmented), bytes.Repeat([]byte{1}, maxQueuedBytes/2)
	peers := []*testPeer{hub}
	for i := range senders {
		peers = append(peers, newPeer(t, fmt.Sprint("peer", i), fragmented))
	}
	connect(t, peers...)
	resume := blockEvents(t, hub)
	for _, p := range peers[1:] {
		for seq := range uint64(each) {
			p.mesh.Send(hub.id(), testFragment(protocol.FragmentPart, seq+1, data), false)
		}
	}
	read := func() int { return int(hub.mesh.Stats().ReceivedFrame) / len(data) }
	testkit.Eventually(t, "one queued message and one per link", func() bool { return read() > senders })
	time.Sleep(100 * time.Millisecond)
	if n := read(); n != senders+1 {
		t.Errorf("%d messages are in memory", n)
	}
	resume()
	for range senders * each {
		next[Inbound](t, hub)
	}
}
