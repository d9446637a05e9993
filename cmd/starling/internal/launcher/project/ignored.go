package project

// This file describes what ignore files exclude. No other machine gets its content.

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// An Ignored is a file, a folder or a link to a folder that an ignore file lists.
type Ignored struct {
	Path string
	// Files begins with Path itself, as a folder if it is a link to one. It ends early after MaxFiles entries.
	Files  []File
	Bytes  int64
	IsLink bool
}

// IsDir reports whether it is a folder, or a link to one.
func (g Ignored) IsDir() bool { return g.Files[0].Mode.IsDir() }

// String returns the path, with a slash after that of a folder.
func (g Ignored) String() string {
	if g.IsDir() {
		return g.Path + "/"
	}
	return g.Path
}

// maxFolders bounds the result of Ignored.Folders.
const maxFolders = 1000

// Folders returns the folders to which a script may expect to write. It leaves out the checkpoints of trainers, which
// would try to resume from an empty one.
func (g Ignored) Folders() (folders []File) {
	for _, f := range g.Files {
		if f.Mode.IsDir() && !inCheckpoint(f) && len(folders) < maxFolders {
			folders = append(folders, f)
		}
	}
	return folders
}

// HasCheckpoint reports whether it holds a checkpoint of a trainer.
func (g Ignored) HasCheckpoint() bool { return slices.ContainsFunc(g.Files, inCheckpoint) }

var outputName = regexp.MustCompile(`(?i)(^|[/_-])(out|outputs?|logs?|results?|runs|checkpoints?|ckpts?)$`)

// IsOutput reports whether it has no files, or is a folder of results by its name or its checkpoints.
func (g Ignored) IsOutput() bool {
	return len(g.Folders()) == len(g.Files) || outputName.MatchString(g.Path) || g.HasCheckpoint()
}

func inCheckpoint(f File) bool {
	return strings.Contains("/"+f.Path, "/checkpoint-") || path.Ext(f.Path) == ".ckpt"
}

// addIgnored leaves out what it cannot read, because the script cannot read that either.
func (s *selection) addIgnored(ctx context.Context, top string) {
	g := Ignored{Path: top}
	_ = fs.WalkDir(os.DirFS(s.root), top, func(name string, entry fs.DirEntry, err error) error {
		if len(g.Files) > MaxFiles || ctx.Err() != nil {
			return fs.SkipAll
		}
		if err != nil {
			return nil //nolint:nilerr // see above
		}
		f, ok := s.describeIgnored(name, entry.IsDir())
		switch {
		case !ok && entry.IsDir():
			return fs.SkipDir
		case !ok, !entry.IsDir() && s.omitted[name]:
			return nil
		case entry.IsDir() && f.Link != "": // WalkDir follows only top
			g.IsLink = true
			f = File{Path: name, Mode: fs.ModeDir | 0o755}
		}
		g.Files = append(g.Files, f)
		g.Bytes += f.Size
		return nil
	})
	if g.Files = s.withoutOmittedFolders(g.Files); len(g.Files) > 0 {
		s.Ignored = append(s.Ignored, g)
	}
}

func (s *selection) describeIgnored(name string, isDir bool) (f File, ok bool) {
	full := filepath.Join(s.root, name)
	if !utf8.ValidString(name) || StaysOnItsMachine(full, isDir) {
		return f, false
	}
	f, err := s.describe(name)
	if err != nil || !f.Mode.IsRegular() {
		return f, err == nil && (isDir || f.Link != "")
	}
	const readableByAll = 0o444
	if f.Mode&readableByAll == readableByAll {
		return f, true
	}
	file, err := os.Open(full)
	return f, err == nil && file.Close() == nil
}
