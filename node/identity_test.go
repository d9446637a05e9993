package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/wire"
)

// TestPrivateRun checks that two agents with the key connect, and that a third learns only why it is rejected.
func TestPrivateRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, _, err := gossip.LoadOrCreateRunKey(filepath.Join(dir, "run.key")); err != nil {
		t.Fatal(err)
	}
	with := func(set string, n string, peers ...string) *Node {
		t.Helper()
		c, _, err := Load(settings.Sources{
			Files: []settings.File{agentFile(t.TempDir(), n, peers...)}, Set: []string{set},
		})
		if err != nil {
			t.Fatal(err)
		}
		opened := open(t, c)
		t.Cleanup(opened.Close)
		return opened
	}
	key := "access.key_file=" + filepath.Join(dir, "run.key")
	a := with(key, "a")
	b := with(key, "b", a.Addrs()...)
	c := with("name=c", "c", a.Addrs()...)
	for deadline := time.After(time.Minute); ; {
		if n := len(a.mesh.Members()); n == 2 && len(b.mesh.Members()) == 2 {
			break
		}
		select {
		case <-deadline:
			t.Fatalf("members %v and %v", a.mesh.Members(), b.mesh.Members())
		case <-time.After(5 * time.Millisecond):
		}
	}
	for event := range c.mesh.Events() {
		if rejected, ok := event.(gossip.Rejected); ok {
			want := fmt.Sprintf("peer %s refused: the run has a key and %s has none", a.ID(), c.ID())
			if rejected.Reason != wire.Token || !strings.HasPrefix(rejected.Detail, want) {
				t.Errorf("%+v, want %q", rejected, want)
			}
			break
		}
	}
	if len(c.mesh.Members()) != 1 {
		t.Errorf("the third knows %v", c.mesh.Members())
	}
}

func TestRunKeySources(t *testing.T) {
	secret := strings.Repeat("0a", 32)
	t.Setenv(RunKeyVariable, secret)
	access, err := loadAccess(Access{})
	if err != nil || fmt.Sprint(access.Key) != "(a run key)" {
		t.Errorf("from the environment: %v, %v", access.Key, err)
	}
	if _, err := loadAccess(Access{KeyFile: "run.key"}); err == nil || strings.Contains(err.Error(), secret) {
		t.Errorf("from both: %v", err)
	}
	t.Setenv(RunKeyVariable, secret[1:])
	if _, err := loadAccess(Access{}); err == nil || strings.Contains(err.Error(), secret[1:9]) {
		t.Errorf("a damaged one: %v", err)
	}
	t.Setenv(RunKeyVariable, "")
	if _, err := loadAccess(Access{}); err == nil || !strings.Contains(err.Error(), "is set and empty") {
		t.Errorf("an empty one: %v", err)
	}
	missing := settings.Path(filepath.Join(t.TempDir(), "no.key"))
	if _, err := loadAccess(Access{KeyFile: missing}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}

// Peers with different run keys cannot discover each other, so the hint is the user's only diagnostic.
func TestDiscoveryHint(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		for name, want := range map[string]string{
			"":        "check that it prints run lonely, or",
			"run.key": "check that it prints run lonely and run key ",
		} {
			c := sim.config(t, "a")
			c.Run = "lonely"
			if name != "" {
				path := filepath.Join(t.TempDir(), name)
				key, _, err := gossip.LoadOrCreateRunKey(path)
				if err != nil {
					t.Fatal(err)
				}
				c.Access.KeyFile = settings.Path(path)
				want += key.Fingerprint()
			}
			var s console
			n, err := Open(c, Options{Minimal: true, Say: s.say})
			if err != nil {
				t.Fatal(err)
			}
			c.Network.Discovery.MDNS = true // after Open, so that nothing is multicast
			r := start(t, n)
			s.eventually(t, want)
			r.stop(t)
		}
	})
}
