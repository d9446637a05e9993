package hint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/starling-ml/starling/internal/disk"
)

// Detect finds out how the user can start this program again. Function main must call it directly, before it starts a
// goroutine.
func Detect() {
	executable, err := os.Executable()
	if err != nil || len(os.Args) == 0 {
		return
	}
	p := process{typed: os.Args[0], executable: executable, shellDir: os.Getenv("PWD")}
	p.dir, _ = os.Getwd() // without it, goRun uses the import path
	if _, file, _, ok := runtime.Caller(1); ok {
		p.source = filepath.Dir(file)
	}
	p.build, _ = debug.ReadBuildInfo()
	program = p.program()
	p.typed, p.source, p.shellDir = executable, "", "" // these give relative paths
	elsewhere = p.program()
}

// process describes how the program was started.
type process struct {
	typed      string // the first word of the command line
	executable string
	dir        string // the working directory
	shellDir   string // differs from dir after go -C
	source     string // the folder of package main; not absolute with -trimpath
	build      *debug.BuildInfo
}

// builtByGoRun matches the executables of go run: in a temporary folder at first, and later in the build cache.
var builtByGoRun = regexp.MustCompile(`/(go-build\d+/b\d+/exe|[0-9a-f]{64}-d)/[^/]+$`)

func (p process) program() string {
	switch {
	case p.startedBy(Name):
		return Name
	case p.build != nil && builtByGoRun.MatchString(filepath.ToSlash(p.executable)):
		return p.goRun()
	case p.startedBy(p.typed):
		return Quote(p.typed)
	default:
		return Quote(p.executable)
	}
}

// startedBy reports whether a shell resolves word to this executable.
func (p process) startedBy(word string) bool {
	path, err := exec.LookPath(word)
	return err == nil && disk.Same(path, p.executable)
}

// goRun returns the go command that builds and runs the same source.
func (p process) goRun() string {
	command := "go run "
	if p.shellDir != "" && p.dir != "" && !disk.Same(p.shellDir, p.dir) {
		command = "go -C " + Quote(p.dir) + " run "
	}
	if main := p.build.Main; main.Sum != "" { // from the module cache
		return command + Quote(p.build.Path+"@"+main.Version)
	}
	// The relative path is shorter, but the go command accepts it only inside the module.
	root, ok := strings.CutSuffix(filepath.ToSlash(p.source), strings.TrimPrefix(p.build.Path, p.build.Main.Path))
	below, _ := filepath.Rel(root, p.dir) // an error leaves "", which is not local
	path, err := filepath.Rel(p.dir, p.source)
	if !ok || !filepath.IsLocal(below) || err != nil {
		return command + Quote(p.build.Path)
	}
	if filepath.IsLocal(path) && path != "." {
		path = "./" + path
	}
	return command + Quote(filepath.ToSlash(path))
}
