//go:build unix

package script

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestDiagnoseStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, c := range map[string]struct {
		content string
		mode    os.FileMode
		want    string
	}{
		"plain.py":   {"print(1)\n", 0o644, "permission denied: chmod +x "},
		"foreign.py": {"#!/no/such/python\r\nprint(1)\n", 0o755, `it needs "/no/such/python\r", which does not exist`},
		"bare":       {"print(1)\n", 0o755, "exec format error: name the program that runs it"},
		"nowhere":    {want: "no such file or directory: paths are relative to"},
		"folder":     {mode: os.ModeDir | 0o755, want: "it is a folder"},
	} {
		path := filepath.Join(dir, name)
		var err error
		switch {
		case c.mode.IsDir():
			err = os.Mkdir(path, 0o755)
		case c.mode != 0:
			err = os.WriteFile(path, []byte(c.content), c.mode)
		}
		if err != nil {
			t.Fatal(err)
		}
		err = diagnoseStart(path, exec.Command(path).Start())
		if !errors.As(err, new(permanentError)) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	if err := diagnoseStart("x", os.ErrDeadlineExceeded); errors.As(err, new(permanentError)) {
		t.Errorf("%v may be over the next time", err)
	}
}
