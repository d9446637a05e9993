package checkpoint

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// saverDir is the variable that makes the test binary a process that saves until it is killed.
const saverDir = "STARLING_TEST_SAVER_DIR"

func TestMain(m *testing.M) {
	if dir := os.Getenv(saverDir); dir != "" {
		fmt.Fprintln(os.Stderr, saver(dir))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// saver resumes from the newest checkpoint and prints the step after every save. The name of dir is the size of
// its staged files.
func saver(dir string) error {
	s, err := Open(dir, 2)
	if err != nil {
		return err
	}
	loaded, skipped, err := s.Latest(mine)
	if err != nil || len(skipped) > 0 {
		return fmt.Errorf("latest: %w, skipped %v", err, skipped)
	}
	steps := uint64(0)
	if loaded != nil {
		steps = loaded.Manifest.Steps
	}
	size, _ := strconv.Atoi(filepath.Base(dir))
	write := Bytes("", make([]byte, size)).Write
	staged := map[string]*Staged{}
	if loaded == nil {
		staged[FrozenFile], err = s.Spool().Write(write)
	} else {
		staged[FrozenFile], err = s.Spool().Adopt(loaded, FrozenFile)
	}
	if err != nil {
		return err
	}
	for {
		steps++
		if staged["optimizer"], err = s.Spool().Write(write); err != nil {
			return err
		}
		if _, err := s.SaveStaged(manifest(steps), staged, content(steps)...); err != nil {
			return err
		}
		staged["optimizer"].Release()
		fmt.Println(steps)
	}
}

// kills is how often a process is killed in each folder.
var kills = 50

// A process that saves in a loop is killed at random times. Every save it reported must survive, and no partial
// checkpoint may remain.
func TestKillDuringSave(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	for folder, size := range []int{0, 1, 100, maxInMemory + 1} {
		t.Run(fmt.Sprint(folder), func(t *testing.T) {
			t.Parallel()
			dir, random := filepath.Join(t.TempDir(), fmt.Sprint(size)), rand.New(rand.NewPCG(1, uint64(folder)))
			for range kills {
				said := killOnce(t, dir, time.Duration(random.Int64N(int64(10*time.Millisecond))))
				s, err := Open(dir, 2)
				if err != nil {
					t.Fatal(err)
				}
				loaded, skipped, err := s.Latest(mine)
				if err != nil || len(skipped) > 0 || loaded == nil {
					t.Fatalf("loaded %v, skipped %v, %v", loaded, skipped, err)
				}
				// The process may die between a save and the line about it.
				if steps := loaded.Manifest.Steps; steps != said && steps != said+1 {
					t.Fatalf("step %d is there, %d was said to be saved", steps, said)
				}
				expectLatest(t, s, loaded.Manifest.Steps)
				if left, _ := filepath.Glob(filepath.Join(dir, savingPrefix+"*")); len(left) > 0 {
					t.Fatalf("half a checkpoint is left: %v", left)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// killOnce starts a saver, kills it some time after its first save, and returns the last step it reported.
func killOnce(t *testing.T, dir string, after time.Duration) (said uint64) {
	t.Helper()
	saver := exec.Command(os.Args[0])
	saver.Env = append(os.Environ(), saverDir+"="+dir)
	var complaints strings.Builder
	saver.Stderr = &complaints
	out, err := saver.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := saver.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if said == 0 {
			time.AfterFunc(after, func() { _ = saver.Process.Kill() }) // it cannot have ended by itself
		}
		if _, err := fmt.Sscan(lines.Text(), &said); err != nil {
			t.Fatal(err)
		}
	}
	_ = saver.Wait() // it was killed
	if said == 0 {
		t.Fatalf("the process saved nothing: %s", complaints.String())
	}
	return said
}
