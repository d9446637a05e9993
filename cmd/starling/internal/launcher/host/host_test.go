//go:build linux || darwin

package host

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/python"
)

// connect returns a client of a new peer, and the peer's place.
func connect(t *testing.T) (*Client, Place) {
	t.Helper()
	serverIn, clientOut := io.Pipe()
	clientIn, serverOut := io.Pipe()
	served := make(chan struct{})
	go func() {
		defer close(served)
		serverOut.CloseWithError(Serve(t.Context(), serverIn, serverOut))
	}()
	t.Cleanup(func() {
		clientOut.Close()
		clientIn.Close()
		<-served
	})
	c, err := NewClient(clientIn, clientOut)
	if err != nil {
		t.Fatal(err)
	}
	place := Place{Dir: filepath.Join(t.TempDir(), "project", "peer"), Run: "run"}
	if _, err := c.Open(place); err != nil {
		t.Fatal(err)
	}
	return c, place
}

func write(t *testing.T, root string, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		name := filepath.Join(root, pair[0])
		if os.MkdirAll(filepath.Dir(name), 0o700) != nil || os.WriteFile(name, []byte(pair[1]), 0o600) != nil {
			t.Fatalf("cannot write %s", name)
		}
	}
}

func copyFolder(t *testing.T, c *Client, root string) int64 {
	t.Helper()
	list, err := project.Select(t.Context(), root, 1e6, nil)
	if err != nil {
		t.Fatal(err)
	}
	sent, err := c.Copy(root, list.Files)
	if err != nil {
		t.Fatal(err)
	}
	return sent
}

func contents(t *testing.T, c *Client) (all string) {
	t.Helper()
	if err := c.Collect(".", func(d Delivery, r io.Reader) error {
		for _, f := range d.Files {
			text, _ := io.ReadAll(io.LimitReader(r, f.Size))
			all += fmt.Sprintf("%s=%s ", f.Path, text)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestCopySendsOnlyChanges(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root, copied := t.TempDir(), filepath.Join(place.Dir, "project")
	write(t, root, "same", "1234", "edited", "a", "gone/x", "b", "kind", "c", "out/old", "d", "damaged", "ef")
	if err := errors.Join(os.Chmod(root+"/edited", 0o500), os.Symlink("out", root+"/link")); err != nil {
		t.Fatal(err)
	}
	if sent := copyFolder(t, c, root); sent != 10 {
		t.Errorf("sent %d bytes, want 10", sent)
	}
	if info, err := os.Stat(copied + "/edited"); err != nil || info.Mode() != 0o500 {
		t.Errorf("a program has arrived as %v, %v", info, err)
	}

	write(t, copied, "out/result", "r", "damaged", "")
	for _, name := range []string{"edited", "gone", "kind", "out"} {
		os.RemoveAll(filepath.Join(root, name))
	}
	write(t, root, "edited", "aa", "kind/y", "g")
	if sent := copyFolder(t, c, root); sent != 5 {
		t.Errorf("sent %d bytes, want 5", sent)
	}
	if got, want := contents(t, c), "damaged=ef edited=aa kind/y=g same=1234 "; got != want {
		t.Errorf("the copy holds %s, want %s", got, want)
	}
	if kept, _ := filepath.Glob(place.Dir + "/earlier/*/out/result"); len(kept) != 1 {
		t.Errorf("the result of the earlier run is at %q", kept)
	}
	if target, err := os.Readlink(copied + "/link"); target != "out" {
		t.Errorf("the link leads to %q, %v", target, err)
	}
}

func TestCopyStaysInsideItsFolder(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	root := filepath.Join(t.TempDir(), "root")
	write(t, root, "../x", "abc", "y", "d")
	_, err := c.Copy(root, []project.File{{Path: "../x", Size: 3}, {Path: "y", Size: 1}})
	if _, missing := os.Stat(filepath.Join(place.Dir, "x")); err == nil || missing == nil {
		t.Errorf("got %v, %v", err, missing)
	}
	if err := c.Collect("../project.json", nil); err == nil || errors.Is(err, ErrConnection) {
		t.Errorf("got %v, want a refusal on a connection that still works", err)
	}
}

func TestCopyNeedsSpace(t *testing.T) {
	t.Parallel()
	c, _ := connect(t)
	_, err := c.Copy("", []project.File{{Path: "huge", Size: 1 << 60}})
	if err == nil || !strings.Contains(err.Error(), "its disk is full") || !strings.HasSuffix(err.Error(), "--dir") {
		t.Errorf("got %v", err)
	}
}

func TestClientDistrustsTheHost(t *testing.T) {
	t.Parallel()
	const greeting = "noise\n" + Greeting + "\n"
	collect := func(c *Client) error { return c.Collect("x", nil) }
	for want, c := range map[string]struct {
		answer string
		call   func(*Client) error
	}{
		"another version":    {answer: "starling host 99\n"},
		"prints without end": {answer: strings.Repeat("y\n", maxNoise)},
		"has ended":          {greeting + `{"body"`, collect},
		"more than":          {greeting + strings.Repeat(" ", maxLine+1), collect},
		`named "../x"`:       {greeting + `{"body": {"files": [{"path": "../x"}]}}` + "\n", collect},
		"of -1 bytes":        {greeting + `{"body": {"files": [{"path": "x", "size": -1}]}}` + "\n", collect},
		"file 3 of 0": {greeting + `{"body": [3]}` + "\n", func(c *Client) error {
			_, err := c.Copy("", nil)
			return err
		}},
	} {
		client, err := NewClient(strings.NewReader(c.answer), io.Discard)
		if err == nil {
			err = c.call(client)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheWholePythonPackageIsEmbedded(t *testing.T) {
	t.Parallel()
	source := os.DirFS("../../../../../python")
	if err := fs.WalkDir(source, "starling", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ".py") {
			_, err = python.Source.ReadFile(name)
		}
		return err
	}); err != nil {
		t.Errorf("%v: add a pattern to python/embed.go", err)
	}
}

func TestDialRecognisesThePeer(t *testing.T) {
	t.Parallel()
	a, _ := connect(t)
	b, _ := connect(t)
	at, err := a.Listen(Reservation{Loopback: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Listen(Reservation{Loopback: true, Port: at.Port, Exact: true}); err == nil {
		t.Error("two peers have one port")
	}
	own, err := b.Listen(Reservation{Loopback: true, Port: at.Port})
	if err != nil || own.Port == at.Port {
		t.Fatalf("got %+v, %v", own, err)
	}
	own.Port = at.Port // another machine has its address
	if reached, err := b.Dial([]Endpoint{own, at}); err != nil || len(reached) != 1 || reached[at.ID].TCP == "" {
		t.Errorf("reached %v, %v", reached, err)
	}
}

func TestStatusContinuesTheOutput(t *testing.T) {
	t.Parallel()
	c, place := connect(t)
	want := bytes.Repeat([]byte("\xff line\n"), maxOutput/4)
	write(t, string(place.runDir()), outputFile, string(want), printedFile, "old", recordFile, `{"phase": "running"}`,
		"checkpoints/ckpt-00000007/manifest.json", `{"steps": 7}`, "checkpoints/aside-ckpt-9/manifest.json", `{"steps": 9}`)
	var got []byte
	status := Status{More: true, Next: Offsets{Printed: -1}}
	for status.More {
		var err error
		if status, err = c.Status(status.Next); err != nil || len(status.Printed) > 0 {
			t.Fatalf("got %q, %v", status.Printed, err)
		}
		got = append(got, status.Output...)
	}
	if !bytes.Equal(got, want) || status.Phase != Interrupted || status.Saved.Steps != 7 {
		t.Errorf("got %d of %d bytes, the phase %q and step %d", len(got), len(want), status.Phase, status.Saved.Steps)
	}
	if err := c.Stop(); err != nil {
		t.Fatal(err)
	}
	if status, _ = c.Status(status.Next); status.Phase != Stopped {
		t.Errorf("a stopped peer is %s", status.Phase)
	}
}

func TestOutcomeOfAnAgent(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		code           int
		reason         string
		asked, stopped bool
		want           Phase
	}{
		{reason: "trainer done", want: Finished},
		{reason: "time", asked: true, stopped: true, want: Finished},
		{reason: "stopped", asked: true, stopped: true, want: Stopped},
		{reason: "stopped", asked: true, want: Interrupted},
		{reason: "stopped", want: Interrupted},
		{code: exitcode.Interrupted, want: Interrupted},
		{code: -1, asked: true, want: Interrupted},
		{code: -1, want: Failed},
		{code: exitcode.NoPeer, reason: "trainer done", want: Failed},
		{code: 6, reason: "trainer failed", want: Failed},
	} {
		dir := t.TempDir()
		write(t, dir, resultFile, fmt.Sprintf(`{"reason": %q}`, c.reason))
		if c.stopped {
			write(t, dir, stopFile, "")
		}
		if got, err := runDir(dir).outcome(c.code, c.asked, ""); got != c.want || (err != nil) != (got == Failed) {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestCrontabThatCannotBeReadIsNotWritten(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	testkit.WriteProgram(t, bin+"/crontab", "#!/bin/sh\n[ $1 = - ] && : > \"$0.written\"\necho not allowed >&2; exit 1\n")
	dir := runDir(filepath.Join(t.TempDir(), "project", "peer", "run"))
	err := dir.startAtBoot(t.Context(), environ.List{"PATH=" + bin}, "starling")
	_, missing := os.Stat(bin + "/crontab.written")
	if missing == nil || !strings.Contains(fmt.Sprint(err), "not allowed") {
		t.Errorf("got %v, %v", err, missing)
	}
	if err := (dir + "100%").startAtBoot(t.Context(), nil, "starling"); !strings.Contains(fmt.Sprint(err), "cannot name") {
		t.Errorf("got %v", err)
	}
}

func TestAMistypedCommandGetsItsOwnAdvice(t *testing.T) {
	t.Parallel()
	c, _ := connect(t)
	copyFolder(t, c, t.TempDir())
	for name, want := range map[string]string{
		"LR=1": "--env", "python3 train.py": "without quotes", "train.py": "with python3", "pythn": "--venv",
	} {
		if _, err := c.Check(Script{Command: []string{name}}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
