package project

import (
	"context"
	"os/exec"
	"path"
	"strings"
)

// trackedFiles returns the files below root that Git tracks, and their folders. Every clone has them, even if they
// match a .gitignore. Without Git or a repository there are none.
func trackedFiles(ctx context.Context, root string) map[string]bool {
	cmd := exec.CommandContext(ctx, "git", "-c", "core.fsmonitor=false", "ls-files", "-z", "--recurse-submodules")
	cmd.Dir = root
	out, _ := cmd.Output()
	tracked := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		for ; name != "" && !tracked[name]; name = path.Dir(name) {
			tracked[name] = true
		}
	}
	return tracked
}

// ignores reports whether the ignore files exclude a path. Only IgnoreFile can exclude a tracked one.
func (s *selection) ignores(name string, isDir bool) bool {
	if s.tracked[name] {
		return s.own.MatchPath(path.Join(s.prefix, name), isDir)
	}
	return s.matcher.MatchPath(path.Join(s.prefix, name), isDir)
}
