//go:build !race

// The examples run as separate binaries, so a race build would only repeat this test.

package examples

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const module = "github.com/starling-ml/starling"

// TestFromAnotherModule builds the examples where they cannot import internal packages, and checks their output.
func TestFromAnotherModule(t *testing.T) {
	testkit.Process(t)
	dir := copyToModule(t)
	run(t, dir, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", "bin/", "./...", "./testdata/load")
	// Listing the sources makes the test cache notice changes to the library.
	for source := range strings.Lines(run(t, dir, "go", "list", "-deps", "-f", "{{.Dir}}", "./...", "./testdata/load")) {
		_, err := os.ReadDir(strings.TrimSpace(source))
		check(t, err)
	}
	const learned = `peer-\d: weights \[1\.0 -2\.0 3\.0 -4\.0\]`
	for name, want := range map[string]string{
		"simulated": `(` + learned + ` after [4-6]\d{3} steps\n){3}` + learned + ` after [56]\d\d steps\n`,
		"mesh":      `(` + learned + `\n){3}`,
		"topology": `bridges 1: spectral gap 0\.07, converged after [34]\d\d steps\n` +
			`bridges 4: spectral gap 0\.40, converged after 2\d\d steps\n`,
		"load": `lab 0\.05 testdata/load/agent\.yaml:2 <nil>\ntrain\.lr\nfive 5\n`,
	} {
		if got := run(t, dir, filepath.Join(dir, "bin", name)); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("%s printed\n%s\nwant %s", name, got, want)
		}
	}
}

// copyToModule copies this directory to a new module. That module takes over Starling's requirements, so it builds
// from the module cache.
func copyToModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(".")))
	programs, err := filepath.Glob("*/main.go")
	check(t, err)
	for _, name := range append(programs, "../go.mod", "../go.sum") {
		text, err := os.ReadFile(name)
		check(t, err)
		text = bytes.ReplaceAll(text, []byte(module+"/examples"), []byte("example.com/app"))
		check(t, os.WriteFile(filepath.Join(dir, strings.TrimPrefix(name, "../")), text, 0o600))
	}
	root, err := filepath.Abs("..")
	check(t, err)
	run(t, dir, "go", "mod", "edit", "-module=example.com/app", "-require="+module+"@v0.0.0", "-replace="+module+"="+root)
	return dir
}

func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOPROXY=off", "GOWORK=off"), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
