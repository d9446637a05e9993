// Package build reports the program's version and the source from which it was built.
package build

import (
	"regexp"
	"runtime"
	"runtime/debug"
)

const module = "github.com/starling-ml/starling"

// Version is the version of the program, however it was built. A test keeps it equal to that of the Python package.
// It is a variable so that the linker can set it.
var Version = "0.6.0"

// Requirement is the argument with which pip installs the program and the Python package together.
const Requirement = `"starling-mesh @ git+https://` + module + `"`

// pseudoVersion matches the time and the revision that end the module version of an untagged commit.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})(\+|$)`)

// moduleRevision returns the revision in the version of this module, which is a dependency in a program that uses it as
// a library. A build from the module cache has no other record of it.
func moduleRevision(noted *debug.BuildInfo) string {
	for _, m := range append([]*debug.Module{&noted.Main}, noted.Deps...) {
		if m.Path != module {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if found := pseudoVersion.FindStringSubmatch(m.Version); found != nil {
			return found[1]
		}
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
	info := Info{Version: Version, Revision: "unknown", Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	noted, ok := debug.ReadBuildInfo()
	if !ok {
		return info
	}
	info.Revision = moduleRevision(noted)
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
