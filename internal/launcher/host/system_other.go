//go:build !linux && !darwin

package host

import "os/exec"

func detach(*exec.Cmd) {}

func freeSpace(string) (free int64, known bool) { return 0, false }
