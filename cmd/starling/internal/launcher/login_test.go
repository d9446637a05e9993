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
