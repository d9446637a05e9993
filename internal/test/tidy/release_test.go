//go:build linux

package tidy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// clone is a Git working tree.
type clone struct {
	*testing.T
	dir string
}

// try runs a program in the tree, with its bin/ first on the path and without the user's settings of Git.
func (c clone) try(program string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.Context(), program, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{
		"PATH=" + filepath.Join(c.dir, "bin") + ":" + os.Getenv("PATH"), "HOME=/nonexistent",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=safe.directory", "GIT_CONFIG_VALUE_0=*",
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c clone) run(program string, args ...string) string {
	c.Helper()
	out, err := c.try(program, args...)
	if err != nil {
		c.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return out
}

func (c clone) read(path string) string {
	c.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, path))
	if err != nil {
		c.Fatal(err)
	}
	return string(text)
}

func (c clone) write(path, text string) {
	c.Helper()
	path = filepath.Join(c.dir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		c.Fatal(err)
	}
}

func (c clone) commit() {
	c.Helper()
	c.run("git", "add", ".")
	c.run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "change")
}

// repository returns the working tree of this module, or skips the test if that is not a clone.
func repository(t *testing.T) clone {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	if _, err := os.Stat(filepath.Join(root(), ".git")); err != nil {
		t.Skip("needs a clone of the repository")
	}
	return clone{t, root()}
}

var partsLine = regexp.MustCompile(`(?m)^PARTS\+?='(.*)'$`)

func TestEveryPathHasARuleOfTheReleaseCheck(t *testing.T) {
	t.Parallel()
	c := repository(t)
	var parts, named, exclusions []string
	for _, line := range partsLine.FindAllStringSubmatch(c.read(".ci/release-check"), -1) {
		parts = append(parts, strings.Fields(line[1])...)
	}
	for line := range strings.Lines(c.read(".ci/affects")) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		paths, affected, _ := strings.Cut(line, " : ")
		if affected == "" {
			t.Fatalf(".ci/affects: %q is not a rule: write PATHS : PARTS", line)
		}
		named = append(named, strings.Fields(affected)...)
		for path := range strings.FieldsSeq(paths) {
			exclusions = append(exclusions, ":!"+path)
			if c.run("git", "ls-files", "--", path) == "" {
				t.Errorf(".ci/affects: %s matches no tracked file: correct or remove it", path)
			}
		}
	}
	for _, part := range named {
		if !slices.Contains(parts, part) && part != "all" && part != "none" {
			t.Errorf(".ci/affects: %s is not a part of .ci/release-check: use all, none or one of %v", part, parts)
		}
	}
	for _, part := range parts {
		if !slices.Contains(named, part) {
			t.Errorf(".ci/affects: no rule has the part %s: add it to the paths that it tests", part)
		}
	}
	if paths := c.run("git", append([]string{"ls-files", "--"}, exclusions...)...); paths != "" {
		t.Errorf("add a rule to .ci/affects that says which parts of the release check these paths affect:\n%s", paths)
	}
}

// newClone returns a repository with the scripts of the release check and two parts. Those fail if bin/fail exists.
func newClone(t *testing.T) clone {
	t.Helper()
	original, c := repository(t), clone{t, t.TempDir()}
	for _, path := range []string{".ci/common.sh", ".ci/setup.sh", ".ci/changed.sh"} {
		c.write(path, original.read(path))
	}
	c.write(".ci/release-check", partsLine.ReplaceAllString(original.read(".ci/release-check"), "PARTS='systems fuzz'"))
	c.write(".ci/affects", "# a : fuzz\n\n.ci : all\na *.txt : systems\nb a/both : fuzz\ndocs .gitignore : none\n")
	c.write(".gitignore", "bin\n")
	c.write("a/file", "")
	for _, program := range []string{"bin/go", "bin/make"} {
		c.write(program, "#!/bin/sh\ntest ! -e bin/fail\n")
	}
	c.run("git", "init", "-q")
	c.commit()
	return c
}

var startedPart = regexp.MustCompile(`(?m)^== (\w+)$`)

// expect runs the release check, and returns its output. Exactly the wanted parts must run.
func (c clone) expect(want string, args ...string) string {
	c.Helper()
	out := c.run(".ci/release-check", args...)
	var ran []string
	for _, line := range startedPart.FindAllStringSubmatch(out, -1) {
		ran = append(ran, line[1])
	}
	if got := strings.Join(ran, " "); got != want {
		c.Errorf(".ci/release-check %v ran %q, want %q:\n%s", args, got, want, out)
	}
	return out
}

func TestChangedPathsChooseTheParts(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	for _, change := range []struct{ path, parts, reason string }{
		{"docs/page", "", "nothing that affects it has changed"},
		{"a/file", "systems", "a/file has changed"},
		{"docs/deep/words.txt", "systems", "words.txt has changed"},
		{"b/new", "fuzz", "b/new has changed"},
		{"a/both", "systems fuzz", "a/both has changed"},
		{".ci/new", "systems fuzz", ".ci/new has changed"},
		{"c/new", "systems fuzz", "c/new has no rule"},
	} {
		c.write(change.path, "changed")
		if list := c.expect("", "changed", "--list", "HEAD"); !strings.Contains(list, change.reason) {
			t.Errorf("the list lacks %q:\n%s", change.reason, list)
		}
		c.commit()
		c.expect(change.parts, "changed", "HEAD~")
	}
	c.run("git", "mv", "a/file", "docs/file")
	c.expect("systems", "changed", "HEAD")
	if out, err := c.try(".ci/release-check", "changed", "typo"); err == nil || !strings.Contains(out, "base typo") {
		t.Errorf("an unknown base: error %v and output %q", err, out)
	}
}

func TestAPartRunsUntilItPassesInACleanTree(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.expect("systems", "systems")
	c.expect("fuzz", "changed") // it has no record
	c.expect("", "changed")
	c.expect("systems fuzz")

	c.write("a/file", "changed")
	c.expect("systems fuzz")
	c.expect("systems", "changed")
	c.commit()
	c.expect("systems", "changed")
	c.expect("", "changed")

	c.write("bin/fail", "")
	if out, err := c.try(".ci/release-check", "fuzz"); err == nil {
		t.Errorf("a part that fails has passed:\n%s", out)
	}
	c.run("rm", "bin/fail")
	c.expect("fuzz", "changed")

	c.write("b/untracked", "")
	c.run("rm", "-r", ".git/release-check")
	c.expect("systems fuzz", "changed")
	c.run("rm", "-r", "b")
	c.expect("systems fuzz", "changed") // they have not passed on this commit
}
