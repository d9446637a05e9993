//go:build !linux && !darwin

package host

import "os/exec"

func detach(*exec.Cmd) {}
