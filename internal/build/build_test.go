package build

import (
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

func TestThePythonPackageHasTheSameVersion(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../python/starling/_agent/installation.py")
	if err != nil {
		t.Fatal(err)
	}
	if want := `VERSION = "` + Version + `"`; !strings.Contains(string(source), "\n"+want) {
		t.Errorf("python/starling/_agent/installation.py lacks the line %s", want)
	}
}

func TestRevisionOfTheModule(t *testing.T) {
	t.Parallel()
	const untagged = "v0.2.1-0.20261201093000-0123456789ab"
	program := func(version string) debug.BuildInfo {
		return debug.BuildInfo{Main: debug.Module{Path: module, Version: version}}
	}
	library := func(replace *debug.Module) debug.BuildInfo {
		return debug.BuildInfo{
			Main: debug.Module{Path: "example.org/lab", Version: "v0.0.0-20260101000000-ffffffffffff"},
			Deps: []*debug.Module{{Path: module, Version: untagged, Replace: replace}},
		}
	}
	for _, c := range []struct {
		what     string
		noted    debug.BuildInfo
		revision string
	}{
		{"a tag", program("v0.2.0"), "unknown"},
		{"a commit", program(untagged), "0123456789ab"},
		{"a changed checkout", program(untagged + "+dirty"), "0123456789ab"},
		{"go run", program("(devel)"), "unknown"},
		{"no module", debug.BuildInfo{}, "unknown"},
		{"a library", library(nil), "0123456789ab"},
		{"a library in a folder", library(&debug.Module{Path: "../starling", Version: "(devel)"}), "unknown"},
	} {
		if got := moduleRevision(&c.noted); got != c.revision {
			t.Errorf("%s: revision %s, want %s", c.what, got, c.revision)
		}
	}
}

func TestReadKnowsTheToolchain(t *testing.T) {
	t.Parallel()
	info := Read()
	if info.Version != Version || info.Go != runtime.Version() || info.Revision == "" {
		t.Errorf("Read() = %+v", info)
	}
}

func TestInfoInOneLine(t *testing.T) {
	t.Parallel()
	info := Info{
		Version: "1.2.3", Revision: "0123456789abcdef", Modified: true, Go: "go1.26.8", OS: "linux", Arch: "amd64",
	}
	want := "starling 1.2.3   revision 0123456789ab and changes   go1.26.8 linux/amd64"
	if got := info.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
