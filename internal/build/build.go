// Package build reports the program's version and the source from which it was built.
package build

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
)

const (
	module      = "github.com/starling-ml/starling"
	development = "0.1.0-dev"
	maxVersion  = 64 // bytes that a handshake allows
)

// Version is the version of the program, without a leading v. It is the value that the linker set, or else the version
// of the module that the go command recorded, or else a development version.
var Version = development

func init() {
	if noted, ok := debug.ReadBuildInfo(); ok && Version == development {
		Version = moduleVersion(noted)
	}
}

// moduleVersion returns the version of this module, which is a dependency in a program that uses it as a library.
func moduleVersion(noted *debug.BuildInfo) string {
	for _, m := range append([]*debug.Module{&noted.Main}, noted.Deps...) {
		if m.Path != module {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if version, ok := strings.CutPrefix(m.Version, "v"); ok { // go run and -buildvcs=false record "(devel)"
			return version[:min(len(version), maxVersion)]
		}
	}
	return development
}

// pseudoVersion matches the time and the revision that end the version of an untagged commit.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})(\+|$)`)

// revisionOf returns the revision in a version. A build from the module cache has no other record of it.
func revisionOf(version string) string {
	if m := pseudoVersion.FindStringSubmatch(version); m != nil {
		return m[1]
	}
	return "unknown"
}

// Info is what a bug report needs.
type Info struct {
	Version  string `json:"version"`
	Revision string `json:"revision"` // of the source; "unknown" outside a version control system
	Modified bool   `json:"modified"` // whether the source differed from that revision
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
}

// Read returns the build information that the linker recorded.
func Read() Info {
	info := Info{
		Version: Version, Revision: revisionOf(Version), Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH,
	}
	noted, ok := debug.ReadBuildInfo()
	if !ok {
		return info
	}
	for _, s := range noted.Settings {
		switch s.Key {
		case "vcs.revision":
			info.Revision = s.Value
		case "vcs.modified":
			info.Modified = s.Value == "true"
		}
	}
	return info
}

// String is the program in one line.
func (i Info) String() string {
	revision := i.Revision[:min(12, len(i.Revision))]
	if i.Modified {
		revision += " and changes"
	}
	return "starling " + i.Version + "   revision " + revision + "   " + i.Go + " " + i.OS + "/" + i.Arch
}
