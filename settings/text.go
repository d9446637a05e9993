package settings

import (
	"os"
	"path/filepath"
	"strings"
)

// Path is a file system path. In a configuration file it is relative to that file's directory, elsewhere to the
// working directory. A leading ~/ is the user's home directory.
type Path string

// resolve makes the path usable from the working directory.
func (p Path) resolve(at position) Path {
	text := string(p)
	if home := ExpandHome(text); home != text {
		return Path(home)
	}
	if text == "" || filepath.IsAbs(text) {
		return p
	}
	return Path(filepath.Join(at.folder(), text))
}

// ExpandHome replaces a leading ~ in a path by the user's home directory.
func ExpandHome(path string) string {
	if path == "~" || strings.HasPrefix(path, "~/") || strings.HasPrefix(path, `~\`) {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, path[min(2, len(path)):])
		}
	}
	return path
}

// Word is a name that may look like a number, such as a class or a peer, and needs no quotes.
type Word string

// UnmarshalText accepts any text.
func (w *Word) UnmarshalText(text []byte) error {
	*w = Word(text)
	return nil
}

// Words converts list to strings.
func Words(list []Word) []string {
	var all []string
	for _, w := range list {
		all = append(all, string(w))
	}
	return all
}
