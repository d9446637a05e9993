package gossip_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/gossip"
)

func TestKeysSavedByPowerShell(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte("\xff\xfe"+strings.Repeat("a\x00", 64)+"\r\x00\n\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if key, err := gossip.LoadRunKey(path); err != nil || !bytes.Equal(key.Secret(), bytes.Repeat([]byte{0xaa}, 32)) {
		t.Errorf("run key: %x, %v", key.Secret(), err)
	}
	if _, err := gossip.LoadOrCreateKey(path); err == nil || !strings.Contains(err.Error(), "binary file as text") {
		t.Errorf("identity: %v", err)
	}
}
