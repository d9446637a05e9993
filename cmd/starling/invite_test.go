package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/internal/exitcode"
)

const somePeer = "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"

// expect runs the program in this process, checks its exit code and messages, and returns its standard output.
func expect(t *testing.T, code int, message, stdin string, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	got := run(args, strings.NewReader(stdin), &stdout, &stderr)
	if got != code || !strings.Contains(stderr.String(), message) {
		t.Fatalf("starling %s: exit code %d, want %d and %q in\n%s", args[0], got, code, message, &stderr)
	}
	return stdout.String()
}

func content(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// inviter creates a run without a running agent, and returns its folder and the arguments of starling invite.
func inviter(t *testing.T, flags ...string) (dir string, args []string) {
	t.Helper()
	dir = t.TempDir()
	file := filepath.Join(dir, "agent.yaml")
	expect(t, exitcode.OK, "", "", "init", "lab", "-f", file, "--port", "0", "--key", filepath.Join(dir, "run.key"))
	return dir, append([]string{"invite", "-f", file, "--address", somePeer}, flags...)
}

// joiner returns a new folder and the arguments with which starling join writes there, from standard input.
func joiner(t *testing.T) (dir string, args []string) {
	t.Helper()
	dir = t.TempDir()
	return dir, []string{"join", "-", "-f", filepath.Join(dir, "agent.yaml"), "--port", "0", "--no-start"}
}

func TestInviteTakesAddressesFromTheAgent(t *testing.T) {
	t.Parallel()
	public := strings.Replace(somePeer, "127.0.0.1", "192.0.2.7", 1)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"v":1,"run":"lab","recipe":"trickle","topology":"auto","entry":["` + public + `"]}`))
	}))
	defer agent.Close()
	file := filepath.Join(t.TempDir(), "agent.yaml")
	made := expect(t, exitcode.OK, "", "", "init", "lab", "-f", file, "--port", "0")
	expect(t, exitcode.Failed, "start the agent first", "", "invite", "-f", file)
	expect(t, exitcode.Usage, `the running agent has run "lab"`, "", "invite", agent.URL, "-f", file, "--set", "run=other")
	inv, err := invitation.Decode(expect(t, exitcode.OK, "anyone who reaches a member can join", "",
		"invite", agent.URL, "-f", file, "--address", "/dns/lab.example.org/tcp/4001", "--valid", "2d"))
	if err != nil {
		t.Fatal(err)
	}
	_, id, _ := strings.Cut(made, "peer   ")
	want := []string{"/dns/lab.example.org/tcp/4001/p2p/" + strings.Fields(id)[0], public}
	if !slices.Equal(inv.Peers, want) {
		t.Errorf("addresses %q, want %q", inv.Peers, want)
	}
	if inv.CheckExpiry(time.Now().Add(47*time.Hour)) != nil || inv.CheckExpiry(time.Now().Add(50*time.Hour)) == nil {
		t.Errorf("it expires at %v", time.Unix(inv.Expires, 0))
	}
}

func TestJoinResumesAndNeverOverwrites(t *testing.T) {
	t.Parallel()
	from, invite := inviter(t)
	line := expect(t, exitcode.OK, "it holds the run key", "", invite...)
	dir, join := joiner(t)
	expect(t, exitcode.Usage, "truncated", line[:100], join...)
	expect(t, exitcode.OK, "wrote", "Hello,\n\n> "+line[:70]+"\n> "+line[70:]+"\nRegards\n", join...)
	key, file := filepath.Join(dir, "agent.run.key"), filepath.Join(dir, "agent.yaml")
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the key file: %v, %v", info, err)
	}
	written := content(t, file)
	expect(t, exitcode.OK, "keeping", line, join...)
	changed := func(set string) string { return expect(t, exitcode.OK, "", "", append(invite, "--set", set)...) }
	expect(t, exitcode.OK, "differs from the invitation in train.lr;", changed("train.lr=0.5"), join...)
	expect(t, exitcode.Usage, "is for run lab, not other", changed("run=other"), join...)
	expect(t, exitcode.Usage, "the invitation has none", changed("access.key_file="), join...)

	rotated, invite := inviter(t)
	line = expect(t, exitcode.OK, "", "", invite...)
	expect(t, exitcode.Usage, "holds another run key", line, join...)
	if content(t, file) != written || content(t, key) != content(t, filepath.Join(from, "run.key")) {
		t.Error("join changed a file")
	}
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	expect(t, exitcode.OK, "the run key", line, join...)
	if content(t, key) != content(t, filepath.Join(rotated, "run.key")) {
		t.Error("join did not write the new key")
	}
}

func TestAnExpiredInvitationOnlyResumes(t *testing.T) {
	t.Parallel()
	token := func(inv invitation.Invitation) string {
		inv.Run, inv.Peers = "lab", []string{somePeer}
		token, err := inv.Encode()
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	dir, join := joiner(t)
	later := time.Now().Add(time.Hour).Unix()
	expect(t, exitcode.Usage, "expired on 1970-01-01", token(invitation.Invitation{}), join...)
	expect(t, exitcode.Usage, "nothing was written", token(invitation.Invitation{
		Expires: later, Key: make([]byte, 32), Settings: map[string]any{"train.recipe": "unknown"},
	}), join...)
	if entries, err := os.ReadDir(dir); len(entries) > 0 || err != nil {
		t.Errorf("join left %v (%v)", entries, err)
	}
	expect(t, exitcode.OK, "wrote", token(invitation.Invitation{Expires: later}), join...)
	expect(t, exitcode.OK, "keeping", token(invitation.Invitation{}), join...)
	expect(t, exitcode.OK, "for a built-in model", token(invitation.Invitation{}), append(join, "--", "python3")...)
}

func TestJoinAsksForData(t *testing.T) {
	t.Parallel()
	_, invite := inviter(t, "--set", "train.task={dataset: csv, path: invite.go, label: y}")
	line := expect(t, exitcode.OK, "--set train.task.path=PATH", "", invite...)
	dir, join := joiner(t)
	expect(t, exitcode.Usage, "Repeat the command with:\n  --set train.task.path=PATH", line, join...)
	expect(t, exitcode.Usage, "there is no", line, append(join, "--set", "train.task.path=missing.csv")...)
	expect(t, exitcode.OK, "wrote", line, append(join, "--set", "train.task.path=join.go")...)
	expect(t, exitcode.OK, "", "", "config", "check", filepath.Join(dir, "agent.yaml"))
}

func TestJoinWritesTheInvitersGoal(t *testing.T) {
	t.Parallel()
	dir, invite := inviter(t)
	old := filepath.Join(dir, "old.yaml")
	if err := writeNew(old, "version: 1\nrun: lab\n"); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		`goal: "sooner"`: invite,
		`goal: "better"`: append(slices.Clone(invite), "--set", "train.goal=better"),
		"":               {"invite", "-f", old, "--address", somePeer},
	} {
		to, join := joiner(t)
		expect(t, exitcode.OK, "wrote", expect(t, exitcode.OK, "", "", args...), join...)
		text := content(t, filepath.Join(to, "agent.yaml"))
		if !strings.Contains(text, want) || want == "" && strings.Contains(text, "goal") {
			t.Errorf("want the setting %q in\n%s", want, text)
		}
	}
}

func TestIsPublic(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{
		"/ip4/192.0.2.7/tcp/1": true, "/ip6/2001:db8::1/tcp/1": true, "/dns/example.org/tcp/1": true, "example.org:1": true,
		"/ip4/192.168.1.2/tcp/1": false, "/ip4/100.64.0.1/tcp/1": false, "/ip6/fd00::1/tcp/1": false, "[::1]:1": false,
		"node7:4001": false, "/dns/pc.local/tcp/1": false,
	} {
		if isPublic(addr) != want {
			t.Errorf("isPublic(%s) = %t", addr, !want)
		}
	}
}
