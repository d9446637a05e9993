package build

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionOfTheModule(t *testing.T) {
	t.Parallel()
	program := func(version string) debug.BuildInfo {
		return debug.BuildInfo{Main: debug.Module{Path: module, Version: version}}
	}
	library := func(replace *debug.Module) debug.BuildInfo {
		return debug.BuildInfo{
			Main: debug.Module{Path: "example.org/lab", Version: "v9.0.0"},
			Deps: []*debug.Module{{Path: module, Version: "v0.3.0", Replace: replace}},
		}
	}
	const untagged = "0.2.1-0.20261201093000-0123456789ab"
	long := "1.0.0-" + strings.Repeat("x", maxVersion)
	for _, c := range []struct {
		what              string
		noted             debug.BuildInfo
		version, revision string
	}{
		{"a tag", program("v0.2.0"), "0.2.0", "unknown"},
		{"a commit", program("v" + untagged), untagged, "0123456789ab"},
		{"a changed checkout", program("v" + untagged + "+dirty"), untagged + "+dirty", "0123456789ab"},
		{"a long tag", program("v" + long), long[:maxVersion], "unknown"},
		{"go run", program("(devel)"), development, "unknown"},
		{"no module", debug.BuildInfo{}, development, "unknown"},
		{"a library", library(nil), "0.3.0", "unknown"},
		{"a library in a folder", library(&debug.Module{Path: "../starling", Version: "(devel)"}), development, "unknown"},
	} {
		if got := moduleVersion(&c.noted); got != c.version || revisionOf(got) != c.revision {
			t.Errorf("%s: version %s, revision %s; want %s, %s", c.what, got, revisionOf(got), c.version, c.revision)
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
