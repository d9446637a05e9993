//go:build unix && !linux

package subprocess

import (
	"errors"
	"os"
)

// openTerminalLike fails, because pseudoterminals are only implemented for Linux.
func openTerminalLike(*os.File) (from, to *os.File, closeTo func(), err error) {
	return nil, nil, nil, errors.ErrUnsupported
}
