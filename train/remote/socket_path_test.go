//go:build unix

package remote

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheLongestSocketPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	open := func(name string) error {
		folder := strings.Repeat("x", maxSocket-len(name)-1)
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		l, err := Open(Config{Socket: filepath.Join(folder, name)})
		if err != nil {
			return err
		}
		return l.Close()
	}
	if err := open("agent.sock"); err != nil {
		t.Errorf("the default name: %v", err)
	}
	const want = "its folder's path has 99 characters, and may have at most 93"
	if err := open("a.s"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %s", err, want)
	}
}
