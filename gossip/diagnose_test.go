package gossip

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// It is not parallel, because a check has a fixed time limit and other tests flood this process.
func TestDiagnose(t *testing.T) {
	keyed := func(digit string) func(*Config) {
		return func(c *Config) {
			c.Hello.RunName = t.Name()
			if digit != "" {
				c.Access.Key = RunKey{(*[runKeySize]byte)([]byte(strings.Repeat(digit, runKeySize)))}
			}
		}
	}
	addr := func(name, digit string) string { return newPeer(t, name, keyed(digit)).mesh.Addrs()[0] }
	withoutID := func(addr string) string { return addr[:strings.Index(addr, "/p2p/")] }
	absent := "/p2p/" + string(testConfig(t, "absent").Key.Peer())
	early := newPeer(t, "early", keyed("1"))
	early.mesh.host.SetStreamHandler("/starling/1/about", func(s network.Stream) {
		defer s.Close()
		now := uint64(time.Now().Add(2 * time.Hour).UnixMilli())
		s.Write(append(binary.LittleEndian.AppendUint64(nil, now), 1))
	})
	for _, test := range []struct {
		name, addr string
		state      ContactState
		cause      string
	}{
		{"healthy", addr("healthy", "1"), ContactOK, ""},
		{"seed", withoutID(addr("seed", "1")), ContactOK, ""},
		{"refused", refusingAddr(t) + absent, ContactRefused, "nothing listens at /ip4/127.0.0.1"},
		{"refused seed", refusingAddr(t), ContactRefused, "nothing listens at /ip4/127.0.0.1"},
		{"wrong key", addr("other", "2"), ContactWrongKey, "different run key"},
		{"no key", addr("open", ""), ContactWrongKey, "key"},
		{"wrong id", withoutID(addr("stranger", "1")) + absent, ContactWrongPeer, "another peer listens"},
		{"clock", early.mesh.Addrs()[0], ContactOK, "ahead of this machine's"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := testConfig(t, "doctor")
			keyed("1")(&c)
			c.Peers = []string{test.addr}
			check := func(how string, d Diagnosis, err error) {
				if err != nil || len(d.Peers) == 0 || d.Isolated() != (test.state != ContactOK) {
					t.Fatalf("%s: %+v, %v", how, d, err)
				}
				for _, f := range d.Peers { // a seed can appear both as a contact and as a member
					if f.State != test.state || !strings.Contains(f.Cause, test.cause) || (f.Next == "") != (test.cause == "") {
						t.Errorf("%s: %+v", how, f)
					}
				}
			}
			d, err := CheckPeers(t.Context(), c)
			check("CheckPeers", d, err)
			m := openPeer(t, c).mesh
			m.members.AwaitContacts(t.Context())
			d, err = m.Diagnose(t.Context())
			check("Diagnose", d, err)
		})
	}
}

func TestExplainIgnoresOtherNetworks(t *testing.T) {
	t.Parallel()
	id := testConfig(t, "b").Key.id
	private := ma.StringCast("/ip4/192.168.1.5/tcp/4001")
	member := target{AddrInfo: peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{private}}, source: sourceMember}
	for internet, want := range map[bool]ContactState{false: ContactTimeout, true: ContactNoPath} {
		f := member.finding()
		if f.explain(context.DeadlineExceeded, member.usable(internet)); f.State != want {
			t.Errorf("internet %v: %+v, want %s", internet, f, want)
		}
	}
}

func TestFindingIsPrintable(t *testing.T) {
	t.Parallel()
	f := target{name: "a\x1b[2J"}.finding()
	f.explain(&transport.Refusal{Refuse: wire.Refuse{Code: wire.CodeKey, Text: "b\x1b]0;\a\u009b\n"}}, nil)
	if strings.ContainsAny(f.Name+f.Cause, "\x1b\a\u009b\n") {
		t.Errorf("%q, %q", f.Name, f.Cause)
	}
}

func TestUnlinkedAfterLastRelay(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", func(c *Config) { c.Minimal, c.Timing.AnnounceEvery = false, time.Minute })
	b := newPeer(t, "b", func(c *Config) { c.Timing.AnnounceEvery = time.Minute })
	connect(t, a, b)
	if found := a.mesh.Unlinked(); len(found) > 0 {
		t.Fatalf("while linked: %+v", found)
	}
	if err := b.mesh.Kill(); err != nil {
		t.Fatal(err)
	}
	next[Down](t, a)
	l := a.mesh.link(b.key.id)
	l.mu.Lock()
	l.relayed = true
	l.mu.Unlock()
	testkit.Eventually(t, "the lost relay", func() bool {
		found := a.mesh.Unlinked()
		return len(found) == 1 && found[0].Name == "b" && strings.Contains(found[0].Cause, "the relay is gone")
	})
}
