package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// mayMount is set in the environment of a test binary that has namespaces of its own.
const mayMount = "STARLING_TEST_MAY_MOUNT"

// MayMount reports whether the test runs in private user and mount namespaces. If not, it runs the test again in such
// namespaces, and the caller must return.
func MayMount(t *testing.T) bool {
	t.Helper()
	if os.Getenv(mayMount) != "" {
		return true
	}
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
	again.Env = append(os.Environ(), mayMount+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	var out strings.Builder
	again.Stdout, again.Stderr = &out, &out
	if err := again.Start(); err != nil {
		t.Skipf("user namespaces are unavailable: %v", err)
	}
	if err := again.Wait(); err != nil {
		t.Errorf("%v\n%s", err, out.String())
	}
	return false
}

// FullDisk mounts a file system of a size such as "16m", and writes a file of some bytes to it. It needs MayMount.
func FullDisk(t *testing.T, size string, bytes int) (dir, filler string) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // the namespace ends with the test
	filler = filepath.Join(dir, "photos")
	if err := os.WriteFile(filler, make([]byte, bytes), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir, filler
}
