//go:build linux || darwin

package launcher

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConcurrentLoginsAllGetTheWrappedConfiguration(t *testing.T) {
	t.Parallel()
	r := &Run{Settings: Settings{SSHConfig: filepath.Join(t.TempDir(), "config")}}
	if err := each(make([]int, 32), func(int) error {
		name, err := r.wrapConfig(batchOptions)
		t.Cleanup(func() { os.Remove(name) })
		if text, _ := os.ReadFile(name); !strings.HasPrefix(string(text), batchOptions) {
			t.Errorf("ssh would read %q", text)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

func TestLoginsThroughOneServerTakeTurns(t *testing.T) {
	t.Parallel()
	r := &Run{Settings: Settings{SSHConfig: filepath.Join(t.TempDir(), "config")}}
	if err := os.WriteFile(r.SSHConfig, []byte("ProxyJump bastion.invalid\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	turns := r.turnsAt(t.Context(), "node1")
	if other := r.turnsAt(t.Context(), "node2"); other != turns || cap(turns) >= 10 {
		t.Errorf("two hosts behind one server have %d turns; shared: %t", cap(turns), other == turns)
	}
	_ = r.inTurn(t.Context(), "node3", func() error {
		if len(turns) != 1 {
			t.Errorf("a login takes %d turns", len(turns))
		}
		return nil
	})
}
