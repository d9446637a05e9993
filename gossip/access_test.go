package gossip

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

func runKey(t testing.TB, digit string) RunKey {
	t.Helper()
	key, err := ParseRunKey(strings.Repeat(digit, 2*runKeySize))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func withRunKey(key RunKey) func(*Config) { return func(c *Config) { c.Access.Key = key } }

func TestPrivateRunConnects(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	key := runKey(t, "a")
	b := newPeer(t, "b", withRunKey(key))
	a := newPeer(t, "a", withRunKey(key), func(c *Config) { c.Peers = b.mesh.Addrs() })
	testkit.Eventually(t, "the members", func() bool { return knows(a, "b") && knows(b, "a") })
	connect(t, a, b)
	a.mesh.Send(b.id(), estimate(1), false)
	await(t, a, func(e Delivered) bool { return e.Seq == 1 })
}

// When access is denied, both peers report the reason and neither adds the other as a member.
func TestAccessIsExplained(t *testing.T) {
	t.Parallel()
	key, other := runKey(t, "a"), runKey(t, "b")
	allowing := func(name string) func(*Config) {
		return func(c *Config) { c.Access.Allow = []consensus.Peer{testConfig(t, name).Key.Peer()} }
	}
	a, b := testConfig(t, "a").Key.Peer(), testConfig(t, "b").Key.Peer()
	const (
		hasNone    = "the run has a key and %s has none: set access.key_file there"
		notAllowed = "%s is not in the allow list of %s: add it to access.allow there"
	)
	for name, test := range map[string]struct {
		here, there func(*Config)
		text        string
	}{
		"none here":  {nil, withRunKey(key), fmt.Sprintf(hasNone, a)},
		"none there": {withRunKey(key), nil, fmt.Sprintf(hasNone, b)},
		"another": {
			withRunKey(key), withRunKey(other),
			fmt.Sprintf("%s and %s have different run keys: copy the file of access.key_file", b, a),
		},
		"not allowed there": {nil, allowing("c"), fmt.Sprintf(notAllowed, a, b)},
		"not allowed here":  {allowing("c"), nil, fmt.Sprintf(notAllowed, b, a)},
		"holder not allowed there": {
			withRunKey(key), func(c *Config) { withRunKey(key)(c); allowing("c")(c) }, fmt.Sprintf(notAllowed, a, "b"),
		},
		"holder not allowed here": {
			func(c *Config) { withRunKey(key)(c); allowing("c")(c) }, withRunKey(key), fmt.Sprintf(notAllowed, b, "a"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			same := func(c *Config) { c.Hello.RunName = "secret run" }
			there := newPeer(t, "b", changes(same, test.there)...)
			here := newPeer(t, "a", changes(same, test.here, func(c *Config) { c.Peers = there.mesh.Addrs() })...)
			for _, p := range []*testPeer{here, there} {
				rejected := next[Rejected](t, p)
				if rejected.Reason != wire.Token || !strings.Contains(rejected.Detail, test.text) {
					t.Errorf("%s: %+v, want %q", p.mesh.config.Hello.Name, rejected, test.text)
				}
				if n := len(p.mesh.Members()); n != 1 {
					t.Errorf("%d members", n)
				}
			}
			contact := awaitContact(t, here, 0)
			if contact.State != ContactRejected || !strings.Contains(contact.Detail, test.text) {
				t.Errorf("%+v", contact)
			}
		})
	}
}

func changes(all ...func(*Config)) []func(*Config) {
	var some []func(*Config)
	for _, change := range all {
		if change != nil {
			some = append(some, change)
		}
	}
	return some
}

// A man in the middle relays the handshake of two peers that have the run key. Neither admits it.
func TestRelayedProof(t *testing.T) {
	t.Parallel()
	key := runKey(t, "a")
	a, b := newPeer(t, "a", withRunKey(key)), newPeer(t, "b", withRunKey(key))
	toB := newRawPeer(t, b)
	listenAddr(t, toB)
	toB.host.SetStreamHandler(membership.Protocol, func(stream network.Stream) {
		toB.host.RemoveStreamHandler(membership.Protocol) // only the first attempt is relayed
		toB.inbound <- stream
	})
	a.mesh.members.AddContact(peer.AddrInfo{ID: toB.host.ID(), Addrs: toB.host.Addrs()})
	fromA, atB := toB.wrap(<-toB.inbound), toB.open(membership.Protocol)
	for _, way := range [][2]*transport.Stream{{fromA, atB}, {atB, fromA}, {atB, fromA}, {fromA, atB}, {atB, fromA}} {
		packet, _, err := way[0].Receive()
		if err != nil {
			break
		}
		switch packet.(type) {
		case wire.Challenge, wire.Proof, wire.Refuse:
		default:
			t.Errorf("the relay learned %+v", packet)
		}
		if way[1].Send(packet) != nil {
			break
		}
	}
	if rejected := next[Rejected](t, a); !strings.Contains(rejected.Detail, "different run keys") {
		t.Errorf("%+v", rejected)
	}
	if len(a.mesh.Members())+len(b.mesh.Members()) != 2 {
		t.Errorf("members %+v and %+v", a.mesh.Members(), b.mesh.Members())
	}
}

// Users compare fingerprints across machines and versions, so the values must not change.
func TestFingerprints(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("0a", 32):        "998d-e44e",
		strings.Repeat("0a", 31) + "0b": "1446-5f8e",
	} {
		key, err := ParseRunKey(text)
		if err != nil || key.Fingerprint() != want {
			t.Errorf("%s has the fingerprint %s, %v, want %s", text, key.Fingerprint(), err, want)
		}
	}
	if got := (RunKey{}).Fingerprint(); got != "" {
		t.Errorf("no key has the fingerprint %q", got)
	}
}

func TestRunKeyFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.key")
	if _, err := LoadRunKey(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	made, created, err := LoadOrCreateRunKey(path)
	if err != nil || !created {
		t.Fatal(created, err)
	}
	key, created, err := LoadOrCreateRunKey(path)
	if err != nil || created || key.Fingerprint() != made.Fingerprint() {
		t.Errorf("the second time: %s instead of %s, %v, %v", key.Fingerprint(), made.Fingerprint(), created, err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSpace(string(content))
	for _, printed := range []string{fmt.Sprint(key), fmt.Sprintf("%+v %#v %x %s", key, Access{Key: key}, key, key)} {
		if strings.Contains(printed, text[:8]) || !strings.Contains(printed, "(a run key)") {
			t.Errorf("printed as %q", printed)
		}
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	_, err = LoadRunKey(path)
	if err == nil || !strings.Contains(err.Error(), "can be read by others (mode 0640): chmod 600 ") {
		t.Errorf("a file that others can read: %v", err)
	}
	if err := os.WriteFile(path, []byte(text[1:]), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := LoadOrCreateRunKey(path); err == nil || strings.Contains(err.Error(), text[1:9]) ||
		!strings.Contains(err.Error(), "63 characters that are no run key") {
		t.Errorf("a damaged file: %v", err)
	}
}

// Parsing returns either a key or an error, and the error never quotes the input.
func FuzzRunKey(f *testing.F) {
	f.Add(strings.Repeat("a0", runKeySize))
	f.Add(" " + strings.Repeat("Ff", runKeySize) + "\n")
	f.Add("secret password")
	f.Fuzz(func(t *testing.T, text string) {
		key, err := ParseRunKey(text)
		if err == nil != key.isSet() {
			t.Fatalf("key %v, error %v", key.isSet(), err)
		}
		if word := strings.TrimSpace(text); err != nil && len(word) > 12 && strings.Contains(err.Error(), word) {
			t.Fatalf("the error repeats the text: %v", err)
		}
	})
}
