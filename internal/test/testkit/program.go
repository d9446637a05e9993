package testkit

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// BuildStarling builds the program into dir and returns its path. It omits the debugging information, which makes
// linking faster.
func BuildStarling(dir string) (string, error) {
	program := filepath.Join(dir, "starling")
	if runtime.GOOS == "windows" {
		program += ".exe"
	}
	const pkg = "github.com/starling-ml/starling/cmd/starling"
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, pkg).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return program, nil
}

// TrackSources lists the directories of the module. The cache of go test does not see what a subprocess reads, and
// would otherwise keep a result after the sources change.
func TrackSources() error {
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	root := os.DirFS(filepath.Dir(strings.TrimSpace(string(goMod))))
	return fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", ".venv", "bin", "runs"}, name) {
			return fs.SkipDir
		}
		return err
	})
}
