//go:build linux && netns

package netlab

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A role is a kind of process on a server.
type role string

const (
	anyRole    role = "processes"
	keeperRole role = "keeper"
	agentRole  role = "agent"
	scriptRole role = "script"
)

var commandLines = map[role]*regexp.Regexp{
	anyRole:    regexp.MustCompile(``),
	keeperRole: regexp.MustCompile(`^[^\x00]*starling\x00host\x00keep\x00`),
	agentRole:  regexp.MustCompile(`^[^\x00]*starling\x00host\x00agent\x00`),
	scriptRole: regexp.MustCompile(`^[^\x00]*python3\x00(finetune|loop)\.py\x00`),
}

// pids returns the server's processes that have a role, with the IDs that they have outside the server.
func (s *Server) pids(r role) (pids []int) {
	if s.init == nil {
		return nil
	}
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", s.init.Process.Pid))
	if err != nil {
		s.t.Fatal(err)
	}
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if namespace, _ := os.Readlink(dir + "/ns/pid"); namespace != own {
			continue
		}
		if text, _ := os.ReadFile(dir + "/cmdline"); commandLines[r].Match(text) {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			pids = append(pids, pid)
		}
	}
	return pids
}

// residentMB returns the resident memory of a process, or 0 if it has ended.
func residentMB(pid int) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	var size, resident int
	fmt.Sscan(string(text), &size, &resident)
	return float64(resident*os.Getpagesize()) / 1e6
}

// bytesRead returns how much a process has read from files, including those in the page cache.
func bytesRead(pid int) (n int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	fmt.Sscanf(string(text), "rchar: %d", &n)
	return n
}

// readsLayers returns the pattern of the summary's line for a host with memoryLimit.
func readsLayers(host string) string {
	return `^memory +` + host + ` has [0-2] of 6 layers on its device`
}

// checkReading asks the kernel whether the survivor's script reads layers in its next steps.
func (s *soak) checkReading() {
	const steps = 15
	script, first := s.survivor.pids(scriptRole), lastStep(s.survivor)
	if len(script) != 1 || first+steps >= s.steps {
		s.t.Fatalf("%s has %d scripts at step %d, want one with %d steps left", s.survivor.Name, len(script), first, steps)
	}
	before := bytesRead(script[0])
	s.lab.Wait("it has read its layers", func() error { return s.reached(s.survivor, first+steps) })
	perStep := (bytesRead(script[0]) - before) / steps
	s.t.Logf("the script of %s reads %.1f layers in a step", s.survivor.Name, float64(perStep)/layerBytes)
	if perStep < layerBytes {
		s.t.Error("want at least one")
	}
}

// diskMB returns the size of the files below some folders, except in those with the name skip. A file with several
// links counts once.
func diskMB(skip string, dirs ...string) (total float64) {
	seen := map[[2]uint64]bool{}
	for _, dir := range dirs {
		filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error {
			if filepath.Base(name) == skip {
				return fs.SkipDir
			}
			var file syscall.Stat_t
			if syscall.Lstat(name, &file) == nil && !seen[[2]uint64{file.Dev, file.Ino}] {
				seen[[2]uint64{file.Dev, file.Ino}] = true
				total += float64(file.Size) / 1e6
			}
			return nil
		})
	}
	return total
}

// A reading is the use of memory or disk at a fraction of the steps since usage.from.
type reading struct{ progress, mb float64 }

// usage has a series of readings for each kind of process and each disk.
type usage struct {
	from   float64 // the run's progress when the readings began
	last   time.Time
	series map[string][]reading
}

// An agent has up to checkpoint.keep + 3 checkpoints, and puts up to checkpoint.keep aside when it takes the model of
// another. A host reaches that limit only after several faults, so the soak checks their number and their size, and
// leaves them out of the host's disk.
const maxCheckpoints = 9

// checkpoints lists the server's checkpoints, including those that are put aside or being written. Each is a folder.
// The files beside them are the lock, the dashboard's record and the reserved space.
func (s *Server) checkpoints() []string {
	entries, _ := filepath.Glob(filepath.Join(s.Home, ".starling/*/*/*/checkpoints/*"))
	return slices.DeleteFunc(entries, func(name string) bool {
		info, err := os.Stat(name)
		return err != nil || !info.IsDir()
	})
}

// sample takes readings, at most every 5 s. That of a role is from its largest process on any host.
func (s *soak) sample() {
	if time.Since(s.usage.last) < 5*time.Second {
		return
	}
	now := map[string]float64{
		"memory of the launcher": residentMB(s.launcher.Process.Pid),
		"disk of the laptop":     diskMB("", s.project),
	}
	for _, h := range s.members {
		if h.init == nil {
			continue
		}
		root := fmt.Sprintf("/proc/%d/root", h.init.Process.Pid)
		checkpoints := h.checkpoints()
		if len(checkpoints) > maxCheckpoints {
			s.t.Fatalf("%s has the checkpoints %q, want at most %d", h.Name, checkpoints, maxCheckpoints)
		}
		now["disk of "+h.Name] = diskMB("checkpoints", h.Home, root+"/run", root+"/dev/shm")
		for _, dir := range checkpoints {
			const name = "disk of the largest checkpoint"
			now[name] = max(now[name], diskMB("", dir))
		}
		for _, r := range []role{keeperRole, agentRole, scriptRole} {
			name := fmt.Sprintf("memory of the largest %s", r)
			now[name] += 0 // a role without a process fails the check
			for _, pid := range h.pids(r) {
				now[name] = max(now[name], residentMB(pid))
			}
		}
	}
	if s.usage.series == nil {
		s.usage.series = map[string][]reading{}
	}
	s.usage.last = time.Now()
	progress := (s.progress() - s.usage.from) / (1 - s.usage.from)
	for name, mb := range now {
		if mb > 0 {
			s.usage.series[name] = append(s.usage.series[name], reading{progress, mb})
		} else if s.usage.series[name] == nil {
			s.usage.series[name] = []reading{}
		}
	}
}

// The most that a median may grow from the second quarter of the run to the last, in MB. In an hour, a leak of one
// gradient in every 25 steps exceeds the first, and keeping every fifth of the script's checkpoints the second. The
// script's output and the Trainer's log do grow.
const (
	memoryGrowth = 10
	diskGrowth   = 2
)

func (u *usage) checkFlat(t testing.TB) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(u.series)) {
		var quarters [4][]float64
		for _, r := range u.series[name] {
			i := min(3, int(4*r.progress))
			quarters[i] = append(quarters[i], r.mb)
		}
		if len(quarters[1]) == 0 || len(quarters[3]) == 0 {
			t.Errorf("%s: a quarter of the run has no reading", name)
			continue
		}
		early, late := median(quarters[1]), median(quarters[3])
		t.Logf("%s: %.1f MB in the second quarter, %.1f MB in the last", name, early, late)
		limit := float64(memoryGrowth)
		if strings.HasPrefix(name, "disk") {
			limit = diskGrowth
		}
		if late-early > limit {
			t.Errorf("%s has grown by %.1f MB, want at most %v", name, late-early, limit)
		}
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (u *usage) csv() string {
	var b strings.Builder
	b.WriteString("series,progress,mb\n")
	for _, name := range slices.Sorted(maps.Keys(u.series)) {
		for _, r := range u.series[name] {
			fmt.Fprintf(&b, "%s,%.4f,%.2f\n", name, r.progress, r.mb)
		}
	}
	return b.String()
}
