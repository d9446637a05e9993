// Package project selects the files of a project folder that starling run copies to its hosts.
package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/git-pkgs/gitignore"

	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node/checkpoint"
)

// IgnoreFile is the name of the ignore file that only Starling reads. It overrides the .gitignore beside it.
const IgnoreFile = ".starlingignore"

// StateDir is the launcher's folder in a project.
const StateDir = ".starling"

// Draft is the name under which the launcher writes to a folder of the user until the content is complete.
const Draft = ".starling-draft"

// MaxFiles is the largest number of files in a project.
const MaxFiles = 100_000

// A File is a regular file, a folder or a symbolic link.
type File struct {
	Path     string      `json:"path"` // relative, with slashes
	Mode     fs.FileMode `json:"mode"`
	Size     int64       `json:"size,omitempty"`
	Modified int64       `json:"modified,omitempty"` // in Unix nanoseconds
	Link     string      `json:"link,omitempty"`
	// Interim marks what an unfinished run has returned. Only a peer that has not started yet takes it.
	Interim bool `json:"interim,omitempty"`
}

// A List is the result of Select.
type List struct {
	Files    []File    // each folder precedes its content
	Bytes    int64     // the total size
	Ignored  []Ignored // what ignore files exclude
	Excepted []string  // the exceptions that exist
}

// Count returns the number of files that are not folders.
func (l *List) Count() (n int) {
	for _, f := range l.Files {
		if !f.Mode.IsDir() {
			n++
		}
	}
	return n
}

// never lists the names that no host needs.
var never = []string{".git", ".hg", ".ssh", StateDir, Draft, "__pycache__", ".ipynb_checkpoints", ".DS_Store"}

// IsReserved reports whether a path has a name that is copied in neither direction. Some file systems ignore case.
func IsReserved(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool {
		return slices.ContainsFunc(never, func(reserved string) bool { return strings.EqualFold(part, reserved) })
	})
}

// StaysOnItsMachine reports whether a file has a reserved name, is the folder of a peer, or is a Python environment,
// which holds absolute paths.
func StaysOnItsMachine(full string, isDir bool) bool {
	has := func(name string) bool { return isDir && disk.Exists(filepath.Join(full, name)) }
	isPeer := has("project.json") && has("project") && has(".gitignore")
	return IsReserved(filepath.Base(full)) || isPeer || has("pyvenv.cfg") || has("conda-meta")
}

type selection struct {
	List
	root    string
	prefix  string // the path of root in its Git repository
	matcher *gitignore.Matcher
	own     *gitignore.Matcher // has only the patterns of IgnoreFile
	tracked map[string]bool
	limit   int64
	except  []string
	omitted map[string]bool
}

// Select lists the files below root, except those that ignore files exclude, Python environments, and the relative
// paths in except. It fails as soon as their size exceeds limit. It treats the omitted paths as if they did not exist,
// except for a folder with other content.
func Select(ctx context.Context, root string, limit int64, except []string, omitted ...string) (*List, error) {
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return nil, err
	}
	s := &selection{root: root, limit: limit, except: slices.Sorted(slices.Values(except)), own: gitignore.New("")}
	s.omitted = map[string]bool{}
	for _, name := range omitted {
		s.omitted[name] = true
	}
	s.readRepository(ctx)
	if err := s.walk(ctx, "."); err != nil {
		return nil, err
	}
	s.Files = s.withoutOmittedFolders(s.Files)
	return &s.List, nil
}

// withoutOmittedFolders removes the omitted folders that have no content in a list.
func (s *selection) withoutOmittedFolders(files []File) (rest []File) {
	hasContent := map[string]bool{}
	for _, f := range slices.Backward(files) {
		if !s.omitted[f.Path] || hasContent[f.Path] {
			hasContent[path.Dir(f.Path)] = true
			rest = append(rest, f)
		}
	}
	slices.Reverse(rest)
	return rest
}

// readRepository reads the ignore files above the project, if it is a part of a Git repository that Git tracks.
func (s *selection) readRepository(ctx context.Context) {
	s.matcher = gitignore.New("")
	top := s.root
	for !disk.Exists(filepath.Join(top, ".git")) {
		if top == filepath.Dir(top) {
			return
		}
		top = filepath.Dir(top)
	}
	s.tracked = trackedFiles(ctx, s.root)
	matcher, prefix := gitignore.New(top), ""
	for name := range strings.SplitSeq(filepath.ToSlash(s.root[len(top):]), "/") {
		if prefix != "" {
			matcher.AddFromFile(filepath.Join(top, prefix, ".gitignore"), prefix)
		}
		prefix = path.Join(prefix, name)
	}
	if prefix == "" || !matcher.MatchPath(prefix, true) {
		s.matcher, s.prefix = matcher, prefix
	}
}

func (s *selection) walk(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(filepath.Join(s.root, dir))
	if err != nil {
		return fmt.Errorf("%w: list it in %s, or make it readable", err, IgnoreFile)
	}
	scope := path.Join(s.prefix, dir)
	if scope == "." {
		scope = ""
	}
	for _, name := range []string{".gitignore", IgnoreFile} {
		if err := s.readIgnoreFile(filepath.Join(s.root, dir, name), scope); err != nil {
			return err
		}
	}
	for _, entry := range entries {
		if err := cmp.Or(ctx.Err(), s.visit(ctx, path.Join(dir, entry.Name()), entry.IsDir())); err != nil {
			return err
		}
	}
	return nil
}

// readIgnoreFile fails if the file exists and cannot be read, because it may keep a secret from the hosts.
func (s *selection) readIgnoreFile(name, scope string) error {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		text, err = charset.Decode(text)
	}
	if err != nil {
		return fmt.Errorf("read the ignore file %s: %w", name, err)
	}
	s.matcher.AddPatterns(text, scope)
	if filepath.Base(name) == IgnoreFile {
		s.own.AddPatterns(text, scope)
	}
	return nil
}

func (s *selection) visit(ctx context.Context, name string, isDir bool) error {
	full := filepath.Join(s.root, name)
	switch {
	case StaysOnItsMachine(full, isDir), !isDir && s.omitted[name], s.excepts(name):
		return nil
	case s.ignores(name, isDir):
		s.addIgnored(ctx, name)
		return nil
	case !utf8.ValidString(name):
		return fmt.Errorf("the name %q is not UTF-8: rename the file, or list it in %s", name, IgnoreFile)
	}
	file, err := s.describe(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && file.Mode.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
		return nil // it has just been deleted, or is a socket, a pipe or a device
	}
	if err != nil {
		return err
	}
	s.Files, s.Bytes = append(s.Files, file), s.Bytes+file.Size
	if err := s.checkLimits(); err != nil || !isDir {
		return err
	}
	return s.walk(ctx, name)
}

// excepts reports whether a path is among the exceptions, and lists it then.
func (s *selection) excepts(name string) bool {
	_, found := slices.BinarySearch(s.except, name)
	if found {
		s.Excepted = append(s.Excepted, name)
	}
	return found
}

// describe returns a link to a file as that file, so that the copy works on a host without the target. A link to a
// folder stays a link, because the folder may be large or contain the link.
func (s *selection) describe(name string) (File, error) {
	full := filepath.Join(s.root, name)
	info, err := os.Lstat(full)
	if err != nil {
		return File{}, err
	}
	file := File{Path: name}
	if info.Mode()&fs.ModeSymlink != 0 {
		if target, err := os.Stat(full); err == nil && target.Mode().IsRegular() {
			info = target
		} else if file.Link, err = s.target(name); err != nil {
			return File{}, err
		}
	}
	if file.Mode = info.Mode() & (fs.ModeType | fs.ModePerm); file.Mode.IsRegular() {
		file.Size, file.Modified = info.Size(), info.ModTime().UnixNano()
	}
	return file, nil
}

// target returns the target of a link, in a form that works in a copy: relative inside the project, absolute outside.
func (s *selection) target(name string) (string, error) {
	full := filepath.Join(s.root, name)
	target, err := os.Readlink(full)
	if err != nil {
		return "", err
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(full), target)
	}
	if inside, err := filepath.Rel(s.root, target); err == nil && filepath.IsLocal(inside) {
		return filepath.Rel(filepath.Dir(full), target)
	}
	return target, nil
}

func (s *selection) checkLimits() error {
	if s.Bytes <= s.limit && len(s.Files) <= MaxFiles {
		return nil
	}
	problem, next := fmt.Sprintf("more than %d files", MaxFiles), ""
	weight := func(File) int64 { return 1 }
	if s.Bytes > s.limit {
		problem, next = "more than "+checkpoint.Size(s.limit), ", or raise --max-size"
		weight = func(f File) int64 { return f.Size }
	}
	weights := map[string]int64{}
	for _, f := range s.Files {
		top, _, _ := strings.Cut(f.Path, "/")
		weights[top] += weight(f)
	}
	largest := slices.MaxFunc(slices.Sorted(maps.Keys(weights)), func(a, b string) int {
		return cmp.Compare(weights[a], weights[b])
	})
	return fmt.Errorf("the project folder %s holds %s, mostly in %q: list that in %s%s. If the hosts have the "+
		"project already, name its folder there with --folder", s.root, problem, largest, IgnoreFile, next)
}
