package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// HintExtension returns err, the error of opening path. If the file is missing because Notepad has appended .txt, which
// Explorer hides, the result says so.
func HintExtension(path string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, missing := os.Stat(path + ".txt"); missing != nil {
		return err
	}
	return fmt.Errorf("%w, but %s.txt exists (Windows hides the .txt): rename it", err, path)
}
