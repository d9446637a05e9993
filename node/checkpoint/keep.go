package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/internal/disk"
)

// Keep archives a copy of the checkpoint that was last loaded or saved, and returns the copy's path, or "" if there is
// no such checkpoint. Unless the copy is permanent, it is pruned like one that could not be used.
func (s *Store) Keep(permanent bool) (string, error) {
	if s.current == "" {
		return "", nil
	}
	name := fmt.Sprintf("%s%s-%d", asidePrefix, s.current, time.Now().UnixNano())
	if !permanent {
		name += oldSuffix
	}
	path := filepath.Join(s.dir, name)
	temporary, err := os.MkdirTemp(s.dir, savingPrefix)
	if err != nil {
		return "", fmt.Errorf("keep checkpoint %s: %w", s.current, err)
	}
	if err = s.duplicate(filepath.Join(s.dir, s.current), temporary); err == nil {
		err = disk.Rename(temporary, path)
	}
	if err != nil {
		return "", fmt.Errorf("keep checkpoint %s: %w", s.current, errors.Join(err, os.RemoveAll(temporary)))
	}
	return path, s.syncDir(s.dir)
}

// duplicate gives a directory the files of another. They are never modified, so hard links serve where they exist.
func (s *Store) duplicate(from, to string) error {
	files, err := os.ReadDir(from)
	for _, f := range files {
		source, target := filepath.Join(from, f.Name()), filepath.Join(to, f.Name())
		if err == nil && os.Link(source, target) != nil {
			err = copyFile(source, target)
		}
	}
	return errors.Join(err, s.syncDir(to))
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close())
}
