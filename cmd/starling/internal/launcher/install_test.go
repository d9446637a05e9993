//go:build linux || darwin

package launcher

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// otherAgent builds an empty program for linux/arm64 with the name of an agent.
func otherAgent(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(dir+"/go.mod", []byte("module example.org/cmd/starling\n"), 0o600),
		os.WriteFile(dir+"/main.go", []byte("package main\n\nfunc main() {}\n"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", "starling")
	build.Dir, build.Env = dir, append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "starling")
}

func TestAHostGetsTheAgentForItsSystemOnce(t *testing.T) {
	testkit.Processors(t)
	file, bin := otherAgent(t), t.TempDir()
	testkit.LocalSSH(t, bin)
	testkit.WriteProgram(t, bin+"/uname", "#!/bin/sh\necho Linux aarch64\n")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	copies := 0
	l := &Launcher{Root: t.TempDir(), Say: func(string, string, ...any) { copies++ }}
	defer l.Close()
	have, err := l.findAgents(t.Context(), []string{file})
	if err != nil {
		t.Fatal(err)
	}
	p := Peer{Host: Host{Destination: "pi"}}
	for range 2 {
		if err := l.install(t.Context(), &Run{}, &p, have); err != nil {
			t.Fatal(err)
		}
	}
	program := filepath.Join(bin, "homes/pi", p.Program)
	want, _ := os.ReadFile(file)
	if got, err := os.ReadFile(program); err != nil || !bytes.Equal(got, want) || copies != 1 {
		t.Errorf("%d copies have left %d of %d bytes: %v", copies, len(got), len(want), err)
	}

	testkit.WriteProgram(t, program, `#!/bin/sh
printf '\nstarling host 1\n'
read -r request; echo '{"error": "multiplex before open"}'
while read -r request; do echo '{"body": {"version": "9.9.9"}}'; done
`)
	peers, _ := AddPeers(nil, []Host{{Destination: "pi"}})
	_, err = l.Start(t.Context(), Settings{Command: []string{"x"}, Agents: []string{file}, Peers: peers}, Auto)
	if err == nil || !strings.Contains(err.Error(), "pi: the program from --agent has version 9.9.9") {
		t.Errorf("got %v", err)
	}
}
