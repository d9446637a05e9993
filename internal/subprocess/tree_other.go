//go:build !linux

package subprocess

import "os/exec"

// sendTree is send here: it does not reach descendants that have left the child's process group.
func sendTree(child *exec.Cmd, sig Signal) error { return send(child, sig) }
