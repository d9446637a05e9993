//go:build unix

package subprocess

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"
)

// stubborn is a program, and one that it starts, that do not leave when they are asked to.
const stubborn = `trap '' TERM; sh -c 'echo begun; while :; do sleep 1; done'`

// TestMain is also the parent of a stubborn child, which is killed or lets its guard go.
func TestMain(m *testing.M) {
	if len(os.Args) != 2 || os.Args[1] != "parent" {
		os.Exit(m.Run())
	}
	child := exec.Command("sh", "-c", stubborn)
	child.Stdout = os.Stdout
	c, err := Start(child, Options{Grace: time.Second})
	if err != nil {
		panic(err)
	}
	defer c.Release() // never runs, but keeps the garbage collector from closing the guard's pipe
	os.Stdout.WriteString("watch\n")
	select {}
}

// The output ends when nobody is left who could write to it.
func TestNobodyOutlivesAParentThatIsKilled(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	parent := exec.Command(os.Args[0], "parent")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, len("begun\nwatch\n"))); err != nil { // in any order
		t.Fatal(err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(out); err != nil || len(rest) > 0 {
		t.Errorf("%q, %v", rest, err)
	}
	_ = parent.Wait() // it was killed
}

func TestWhatAChildLeavesBehindIsEnded(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	child := exec.Command("sh", "-c", "("+stubborn+") & exit 0")
	child.Stdout = in
	c, err := Start(child, Options{Grace: time.Second})
	if err := errors.Join(err, in.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, len("begun\n"))); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
	c.Release()
	if rest, err := io.ReadAll(out); err != nil || len(rest) > 0 {
		t.Errorf("%q, %v", rest, err)
	}
}
