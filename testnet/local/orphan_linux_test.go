package local

import (
	"bufio"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// parent starts a child, prints its process id, and waits to be killed.
func parent() error {
	c, err := startChild(os.Args[3], "/bin/sleep", []string{"1000"})
	if err != nil {
		return err
	}
	os.Stdout.WriteString(strconv.Itoa(c.Pid()) + "\n")
	<-c.Done()
	return nil
}

// Killing the supervising process also kills its peers.
func TestNoOrphans(t *testing.T) {
	t.Parallel()
	command := exec.Command(os.Args[0], "parent", "-", t.TempDir())
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = command.Wait() // it was killed
	testkit.Eventually(t, "the child to exit", func() bool {
		return syscall.Kill(pid, 0) != nil || zombie(strconv.Itoa(pid))
	})
}
