//go:build !linux && !darwin

package launcher

import (
	"io/fs"
)

func isOwn(fs.FileInfo) bool { return false }
