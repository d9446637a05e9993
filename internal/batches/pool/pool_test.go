package pool

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/frame"
)

// mesh has linked pools by their names.
type mesh map[protocol.Peer]*Pool

func newMesh(names ...protocol.Peer) mesh {
	m := mesh{}
	for i, name := range names {
		m[name] = New(Config{
			Self: name, Forced: true, Standing: func() (float64, bool) { return small.Rate, false },
			Dial: func(_ context.Context, to protocol.Peer) (io.ReadWriteCloser, error) {
				if m[to] == nil {
					return nil, errors.New("no such neighbour")
				}
				return m.stream(name, to), nil
			},
		})
		m[name].SetNeighbours(append(names[:i:i], names[i+1:]...))
	}
	return m
}

func (m mesh) stream(from, to protocol.Peer) net.Conn {
	near, far := net.Pipe()
	go m[to].Serve(from, far)
	return near
}

// script returns a connection of a peer's script, which has sent its first message.
func (m mesh) script(t *testing.T, name protocol.Peer, first message) net.Conn {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = near.Close() })
	go func() {
		defer far.Close()
		m[name].ServeScript(far, far)
	}()
	if err := write(near, first); err != nil {
		t.Fatal(err)
	}
	return near
}

// join makes the first offer of a script, and waits until the neighbours have it.
func (m mesh) join(t *testing.T, name protocol.Peer) (net.Conn, Route) {
	control := m.script(t, name, message{Kind: "offer", Offer: &usualOffer})
	return control, readRoute(t, control)
}

func readRoute(t *testing.T, control net.Conn) (r Route) {
	if _, err := frame.ReadHead(control, &r, maxBody); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return r
}

func framed(body string, size int, blob string) []byte {
	head, _ := frame.Head(json.RawMessage(body), uint64(size))
	return append(head, blob...)
}

func wantEnd(t *testing.T, c net.Conn) {
	t.Helper()
	if data, err := io.ReadAll(c); len(data) > 0 || err != nil {
		t.Errorf("read %q and %v, want the end of the connection", data, err)
	}
}

func TestRoutesFollowTheNeighbours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh("a", "b")
		m.join(t, "a")
		control, route := m.join(t, "b")
		if route.String() != "16+16 0+16[a]" {
			t.Errorf("the route is %s", route)
		}
		m["b"].SetNeighbours(nil)
		_ = write(control, message{Kind: "offer", Offer: &usualOffer})
		if route := readRoute(t, control); len(route.Hops) > 0 {
			t.Errorf("without neighbours, the route is %s", route)
		}
	})
}

// call returns both ends of a call from a to b, and the connection for the offers of b.
func call(t *testing.T) (caller, stage, control net.Conn) {
	m := newMesh("a", "b")
	m.join(t, "a")
	control, _ = m.join(t, "b")
	return m.script(t, "a", message{Kind: "call", To: "b"}), m.script(t, "b", message{Kind: "accept"}), control
}

func TestACallPassesMessagesBothWays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller, stage, _ := call(t)
		sent := framed(`{"kind":"forward"}`, 1<<20, strings.Repeat("x", 1<<20))
		for _, pair := range [][2]net.Conn{{caller, stage}, {stage, caller}} {
			go func() { _, _ = pair[0].Write(sent) }()
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(pair[1], got); err != nil || !bytes.Equal(got, sent) {
				t.Fatalf("the message has changed: %v", err)
			}
		}
	})
}

func TestTheEndsOfACall(t *testing.T) {
	for name, end := range map[string]func(caller, control net.Conn){
		"the caller closes":         func(caller, _ net.Conn) { _ = caller.Close() },
		"the stage's script leaves": func(_, control net.Conn) { _ = control.Close() },
		"the blob is too long":      func(caller, _ net.Conn) { _, _ = caller.Write(framed("{}", maxBlob+1, "")) },
		"the body is too long": func(caller, _ net.Conn) {
			_, _ = caller.Write(framed(`"`+strings.Repeat("x", maxBody)+`"`, 0, ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				caller, stage, control := call(t)
				synctest.Wait()
				end(caller, control)
				wantEnd(t, stage)
			})
		})
	}
}

func TestACallWithoutAStageEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh("a", "b")
		m.join(t, "a")
		wantEnd(t, m.script(t, "a", message{Kind: "call", To: "b"}))
		wantEnd(t, m.script(t, "a", message{Kind: "call", To: "unknown"}))
	})
}

func TestANeighbourHasFewStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh("a", "b")
		for range maxStreams {
			defer m.stream("a", "b").Close()
		}
		synctest.Wait()
		wantEnd(t, m.stream("a", "b"))
	})
}

// FuzzStream gives a pool the bytes of a neighbour. Its script must then get a route that fits its model.
func FuzzStream(f *testing.F) {
	offer, _ := json.Marshal(message{Kind: "offer", Offer: &usualOffer})
	f.Add(framed(string(offer), 0, ""))
	f.Add(framed(strings.Replace(string(offer), `"room":16`, `"room":-1`, 1), 0, ""))
	f.Add(framed(strings.Replace(string(offer), `0.0045`, `1e308`, 1), 0, ""))
	f.Add(append(framed(`{"kind":"call"}`, 0, ""), framed(`{"kind":"forward"}`, 3, "abc")...))
	f.Fuzz(func(t *testing.T, data []byte) {
		for from := bytes.NewReader(data); copyMessage(from, io.Discard, make([]byte, 64)) == nil; {
		}
		p := newMesh("a")["a"]
		p.Serve("b", struct {
			io.ReadCloser
			io.Writer
		}{io.NopCloser(bytes.NewReader(data)), io.Discard})
		r := p.publish(t.Context(), usualOffer)
		if _, err := json.Marshal(r); err != nil || r.Patience < 0 || r.Count > usualOffer.Room {
			t.Fatalf("the route is %+v: %v", r, err)
		}
		for _, hop := range r.Hops {
			if hop.First < 0 || hop.Count < 1 || hop.First+hop.Count > usualOffer.Layers {
				t.Fatalf("the route is %s", r)
			}
		}
	})
}
