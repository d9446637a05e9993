package gossip

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/wire"
)

// TestConfigReportsEverything checks that all mistakes are reported at once, with their values.
func TestConfigReportsEverything(t *testing.T) {
	c := Config{
		Hello:    wire.Hello{Name: "tab\there", Signature: wire.Signature{{Name: "w", Shape: []int{0}}}},
		Listen:   []string{"0.0.0.0:4001"},
		Announce: []string{"/ip4/1.2.3.4/tcp/0"},
		Peers:    []string{"/ip4/1.2.3.4/udp/4001"},
		Degree:   -1,
		Timing:   Timing{Heartbeat: 4 * time.Second, RetryMin: time.Minute},
	}
	_, err := Open(c)
	if err == nil {
		t.Fatal("accepted")
	}
	for _, want := range []string{
		"no identity key", "run has no name", "no parameters", "less than 2 heartbeats of 4s",
		"less than the minimum 1m0s", "degree -1", "cannot be printed",
		`listen address "0.0.0.0:4001"`, "port 0 cannot be dialled", `peer address "/ip4/1.2.3.4/udp/4001"`,
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}

func TestContactsGatherAddresses(t *testing.T) {
	one, two := string(testConfig(t, "one").Key.Peer()), string(testConfig(t, "two").Key.Peer())
	c := testConfig(t, "self")
	c.Peers = []string{
		"/ip4/1.1.1.1/tcp/1/p2p/" + one, "/ip4/2.2.2.2/tcp/1/p2p/" + two, "/ip4/1.1.1.1/udp/1/quic-v1/p2p/" + one,
		"/ip4/3.3.3.3/tcp/1/p2p/" + string(c.Key.Peer()), // its own address, as in a shared list
	}
	got, _, own := c.contacts()
	if len(own) != 1 || own[0].String() != "/ip4/3.3.3.3/tcp/1" {
		t.Errorf("own addresses %v", own)
	}
	if len(got) != 2 || len(got[0].Addrs) != 2 || len(got[1].Addrs) != 1 || got[0].ID.String() != one {
		t.Errorf("contacts %v", got)
	}
}

func TestAnnouncedAddressesReplaceOthers(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", func(c *Config) { c.Announce = []string{"/dns4/lab.example.org/tcp/4001"} })
	want := "/dns4/lab.example.org/tcp/4001/p2p/" + string(a.id())
	if got := a.mesh.Addrs(); len(got) != 1 || got[0] != want {
		t.Errorf("addresses %v", got)
	}
}

func TestExplainListen(t *testing.T) {
	c := testConfig(t, "a")
	for addr, want := range map[string]string{
		"/ip4/203.0.113.7/tcp/0":         "this machine has no such address",
		"/ip4/203.0.113.7/udp/0/quic-v1": "this machine has no such address",
		"/ip4/127.0.0.1/sctp/4001":       "cannot listen on /ip4/127.0.0.1/sctp/4001",
	} {
		c.Listen = []string{addr}
		m, err := Open(c)
		if err == nil {
			m.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v", addr, err)
		}
	}
}

func TestOccupiedUDPPort(t *testing.T) {
	socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	_, port, _ := net.SplitHostPort(socket.LocalAddr().String())
	c := testConfig(t, "a")
	c.Listen = []string{"/ip4/127.0.0.1/udp/" + port + "/quic-v1"}
	m, err := Open(c)
	if err == nil {
		m.Close()
	}
	if err == nil || !strings.Contains(err.Error(), c.Listen[0]+": in use") {
		t.Errorf("error %v", err)
	}
}

// Agents of different versions find each other only if they derive the same names.
func TestDerivedNamesMatchRelease(t *testing.T) {
	key, err := ParseRunKey(strings.Repeat("ab", runKeySize))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := key.Fingerprint(), "f12b-58f2"; got != want {
		t.Errorf("fingerprint %s, want %s", got, want)
	}
	for want, key := range map[string]RunKey{"_starling-3e7fea68._udp": {}, "_starling-7a9c2a66._udp": key} {
		c := Config{MDNS: true, Access: Access{Key: key}}
		c.Hello.RunName = "test"
		if got := c.mdnsService(); got != want {
			t.Errorf("mDNS service %s, want %s", got, want)
		}
	}
}
