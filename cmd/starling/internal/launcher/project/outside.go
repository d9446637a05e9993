package project

import (
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
)

// NamedOutside returns the arguments of a command that are paths outside its working directory dir, as absolute paths.
// It also reads the value of an argument such as --data=PATH.
func NamedOutside(dir string, command []string) (names []string) {
	for _, word := range command[min(1, len(command)):] {
		name := word[strings.Index(word, "=")+1:]
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		down, _ := filepath.Rel(dir, name) // an empty path is not local
		up, _ := filepath.Rel(name, dir)
		if !filepath.IsLocal(down) && !filepath.IsLocal(up) {
			names = append(names, filepath.Clean(name))
		}
	}
	return names
}

// Below yields the regular files at or below a path, as far as it can read them. Their paths begin with its last
// element.
func Below(name string) iter.Seq[File] {
	return func(yield func(File) bool) {
		visit := func(below string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || IsReserved(below) {
				return nil //nolint:nilerr // see above
			}
			info, err := entry.Info()
			if err == nil && !yield(File{Path: below, Size: info.Size(), Modified: info.ModTime().UnixNano()}) {
				return fs.SkipAll
			}
			return nil
		}
		_ = fs.WalkDir(os.DirFS(filepath.Dir(name)), filepath.Base(name), visit) // visit returns no error
	}
}
