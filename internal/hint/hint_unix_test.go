//go:build unix

package hint

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
)

func TestShellReadsWhatCommandWrites(t *testing.T) {
	t.Parallel()
	words := []string{""}
	for c := rune(1); c < 256; c++ {
		words = append(words, string(c), "a"+string(c)+"b")
	}
	sh := exec.Command("sh", "-c", `printf '%s\0'`+strings.TrimPrefix(Command(words...), Name))
	sh.Dir = t.TempDir()
	out, err := sh.Output()
	if want := strings.Join(words, "\x00") + "\x00"; err != nil || string(out) != want {
		t.Errorf("%v\ngot  %q\nwant %q", err, out, want)
	}
}

func TestProgramIsNamedAsTheShellFindsIt(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", filepath.Join(dir, "installed"))
	for _, name := range []string{"installed/starling", "installed/starling2", "bin/starling", "my bin/starling"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ typed, executable, want string }{
		{"starling", "installed/starling", "starling"},
		{"./installed/starling", "installed/starling", "starling"},
		{"starling2", "installed/starling2", "starling2"},
		{"./bin/starling", "bin/starling", "./bin/starling"},
		{"my bin/starling", "my bin/starling", "'my bin/starling'"},
		{"starling", "bin/starling", Quote(filepath.Join(dir, "bin/starling"))},
	} {
		if got := (process{typed: c.typed, executable: filepath.Join(dir, c.executable)}).program(); got != c.want {
			t.Errorf("%s, started as %s: got %s, want %s", c.executable, c.typed, got, c.want)
		}
	}
}

func TestProgramUnderGoRun(t *testing.T) {
	t.Parallel()
	const path, source = "example.org/s/cmd/starling", "/src/s/cmd/starling"
	local := &debug.BuildInfo{Path: path, Main: debug.Module{Path: "example.org/s", Version: "(devel)"}}
	fetched := &debug.BuildInfo{Path: path, Main: debug.Module{Path: "example.org/s", Version: "v1.2.0", Sum: "h1:x"}}
	for want, p := range map[string]process{
		"go run ./cmd/starling":           {dir: "/src/s", source: source, build: local},
		"go run ../cmd/starling":          {dir: "/src/s/my runs", source: source, build: local},
		"go run .":                        {dir: source, source: source, build: local},
		"go -C /src/s run ./cmd/starling": {dir: "/src/s", shellDir: "/", source: source, build: local},
		"go run " + path:                  {dir: "/src/other", source: source, build: local},
		"go -C /src/s run " + path:        {dir: "/src/s", shellDir: "/", source: path, build: local}, // -trimpath
		"go run " + path + "@v1.2.0":      {dir: "/home", source: source, build: fetched},
	} {
		for _, folder := range []string{"/tmp/go-build123/b001/exe", "/cache/ab/" + strings.Repeat("ab", 32) + "-d"} {
			p.executable, p.typed = folder+"/starling", folder+"/starling"
			if got := p.program(); got != want {
				t.Errorf("%s: got %s, want %s", folder, got, want)
			}
		}
	}
}
