//go:build linux && netns

package netlab

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	soakTime = flag.Duration("soak", 0, "run TestSoak for about this long")
	soakSeed = flag.Uint64("soak.seed", 0, "the seed of TestSoak's faults; 0 takes it from the clock")
)

const (
	soakDelay     = 20 * time.Millisecond // each way
	soakLoss      = 0.01
	secondsPerRow = "0.2"           // one machine needs 3.2 s for a step
	deadAfter     = 5 * time.Second // network.dead_after of a new run
	quietSteps    = 60              // no random fault begins in this many last steps, so that each peer is back
	leastSteps    = 240             // leaves time for the planned events
	// Two hosts have room for four of the six layers of testdata/tallied.py, including the two that are being read.
	memoryLimit = "1200KB"
	layerBytes  = 256 * 256 * 4
)

// The mean time of a step on the hosts, including the faults.
const (
	trainerStep = 1250 * time.Millisecond
	loopStep    = 2100 * time.Millisecond
)

// A soak is a run of a script in testdata with faults.
type soak struct {
	*laptop
	steps    int
	random   *rand.Rand
	prefix   string   // of the Python environment
	script   string   // its name
	command  []string // the arguments of starling run
	rounding rounding
	launcher terminal
	earlier  string    // the output of the launchers that have ended
	members  []*Server // the hosts of the run so far
	// The survivor is paused but never killed, so that a leak in its processes has most of the run to show.
	survivor *Server
	wrong    *Server // the host that has computed wrongly
	begun    time.Time
	usage    usage
}

// An event happens once in each soak, when the run has reached a fraction of its steps.
type event struct {
	progress float64
	do       func()
}

// TestSoak trains two unedited scripts over ssh at the same time, each on five hosts with faults. make launcher-soak
// runs it.
func TestSoak(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("make launcher-soak runs this test")
	}
	seed := cmp.Or(*soakSeed, uint64(time.Now().Unix()))
	t.Logf("seed %d", seed)
	t.Run("trainer", func(t *testing.T) { newSoak(t, "finetune.py", trainerStep, seed).runTrainer() })
	t.Run("loop", func(t *testing.T) { newSoak(t, "loop.py", loopStep, seed).runLoop() })
}

func newSoak(t *testing.T, script string, meanStep time.Duration, seed uint64) *soak {
	s := &soak{
		laptop: newLaptop(t, "gpu1", "gpu2", "gpu3", "gpu4", "gpu5"),
		steps:  max(leastSteps, int(*soakTime/meanStep)),
		random: rand.New(rand.NewPCG(seed, 0)),
		prefix: pythonPrefix(t),
		script: script,
	}
	s.survivor = s.servers[2]
	s.lab.Patience = 4 * time.Minute // several scripts may import their libraries at once
	s.lab.Impair(soakDelay, soakLoss)
	s.boot()
	s.runAlone(s.project, "tallied.py")
	return s
}

// runTrainer adds hosts and stops the run early, so that most of it shows whether memory grows.
func (s *soak) runTrainer() {
	s.begin(3, fineRounding)
	s.injectFaults(s.trainerFaults, []event{
		{1.0 / 16, s.addHost}, {2.0 / 16, s.addHost}, {3.0 / 16, s.stopAndResume}, {6.0 / 16, s.computeWronglyForAWhile},
	})
	s.end(`^finished +gpu1, gpu2, gpu3, gpu4, gpu5$`, `^samples +all \d+ were trained`)
}

// runLoop begins with all hosts and loses two for good, because a plain loop can neither join late nor resume. One of
// them is the speaker.
func (s *soak) runLoop() {
	s.makeFaulty(s.servers[4])
	s.begin(len(s.servers), defaultRounding)
	s.awaitExclusion()
	s.drop(s.wrong) // a long pause would end it, because an excluded peer must not train by itself
	s.injectFaults(s.commonFaults, []event{
		{0.5, func() { s.lose(s.servers[3], scriptRole) }}, {0.7, func() { s.lose(s.servers[0], anyRole) }},
	})
	s.end(`^finished .*gpu2, gpu3`)
}

// begin starts the run on the first hosts.
func (s *soak) begin(hosts int, r rounding) {
	s.rounding = r
	s.members = slices.Clone(s.servers[:hosts])
	var names []string
	for _, h := range s.members {
		names = append(names, h.Name)
	}
	s.command = slices.Concat(r.flags, []string{
		"--hosts", strings.Join(names, ","), "--ssh-config", filepath.Join(s.Dir, "ssh_config"), "--venv", s.prefix,
		"--memory", "gpu2=" + memoryLimit, "--memory", "gpu3=" + memoryLimit,
		"--", "python3", s.script, strconv.Itoa(s.steps), secondsPerRow,
	})
	s.launcher = s.start(s.command...)
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.logStacks()
		}
		s.keepLogs(s.t.ArtifactDir())
	})
	s.awaitTraining("the run has begun", s.members...)
	s.begun = time.Now()
}

// end waits for the launcher, whose output must match the patterns, and compares the results with the script's alone.
func (s *soak) end(patterns ...string) {
	s.checkReading()
	s.lab.Wait("the last step is done", func() error { return s.reached(s.survivor, s.steps) })
	s.finish(s.launcher, 0, append(patterns, `^files `, `^model `, readsLayers("gpu2"), readsLayers("gpu3"),
		`^method +suspect: (`+s.wrong.Name+`|a peer) failed the audits, but has spoiled no step`)...)
	s.t.Logf("%d steps in %v", s.steps, time.Since(s.begun).Round(time.Second))
	s.checkIdle()
	s.checkNoOtherIsExcluded()
	s.usage.checkFlat(s.t)

	alone := s.t.TempDir()
	s.do(func() error { return os.CopyFS(alone, os.DirFS("testdata")) })
	s.runAlone(alone, "tallied.py")
	s.runAlone(alone, s.script)
	checkResults(s.t, filepath.Join(s.project, "out"), filepath.Join(alone, "out"), s.rounding.tolerance)
}

// runAlone runs a script without Starling, and without pacing.
func (s *soak) runAlone(dir, script string) {
	python := exec.Command(filepath.Join(s.prefix, "bin/python3"), script, strconv.Itoa(s.steps), "0")
	python.Dir, python.Env = dir, []string{"OMP_NUM_THREADS=1", "HOME=" + s.Dir}
	s.do(func() error {
		if output, err := python.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", python, err, output)
		}
		return nil
	})
}

// pythonPrefix returns the environment of the interpreter in the variable PYTHON.
func pythonPrefix(t *testing.T) string {
	t.Helper()
	python := cmp.Or(os.Getenv("PYTHON"), "python3")
	prefix, err := exec.Command(python, "-c", "import sys, peft; print(sys.prefix)").Output()
	if err != nil {
		t.Fatalf("%s: %v: set PYTHON to an interpreter that has PyTorch, transformers and peft", python, err)
	}
	return strings.TrimSpace(string(prefix))
}

var stepLine = regexp.MustCompile(`reached step (\d+)`)

// firstStep returns the first step in a script's log, or 0.
func firstStep(log string) int {
	line := stepLine.FindStringSubmatch(log)
	if line == nil {
		return 0
	}
	step, _ := strconv.Atoi(line[1])
	return step
}

// lastStep returns the step that the host's script has logged last.
func lastStep(h *Server) int {
	log := h.log()
	return firstStep(log[max(0, strings.LastIndex(log, "reached step")):])
}

func (s *soak) progress() float64 { return float64(lastStep(s.survivor)) / float64(s.steps) }

func (s *soak) reached(h *Server, step int) error {
	s.sample()
	if last := lastStep(h); last < step {
		return fmt.Errorf("%s is at step %d, want %d", h.Name, last, step)
	}
	return nil
}

// awaitTraining waits until the hosts and the survivor have passed the furthest step of any host.
func (s *soak) awaitTraining(what string, hosts ...*Server) {
	s.t.Helper()
	next := 0
	for _, h := range s.members {
		next = max(next, lastStep(h)+1)
	}
	s.lab.Wait(what, func() (err error) {
		for _, h := range slices.Concat(hosts, []*Server{s.survivor}) {
			err = cmp.Or(err, s.reached(h, min(next, s.steps)))
		}
		return err
	})
}

func (s *soak) sleep(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(time.Second, time.Until(end))) {
		s.sample()
	}
}

// output returns what all launchers of the run have printed.
func (s *soak) output() string { return s.earlier + s.launcher.output() }

// logStacks makes the scripts and then the agents write their stacks to their logs, which ends the agents.
func (s *soak) logStacks() {
	for _, h := range s.servers {
		for _, pid := range h.pids(scriptRole) {
			syscall.Kill(pid, syscall.SIGUSR1) // see testdata/tallied.py
		}
	}
	time.Sleep(time.Second)
	for _, h := range s.servers {
		for _, pid := range h.pids(agentRole) {
			syscall.Kill(pid, syscall.SIGQUIT)
		}
	}
	time.Sleep(time.Second)
}

// keepLogs copies the output of the launchers and the peers, and the samples of memory and disk use, to a folder.
func (s *soak) keepLogs(dir string) {
	files := map[string]string{"usage.csv": s.usage.csv(), "launcher.log": s.output()}
	for _, h := range s.servers {
		files[h.Name+".log"] = h.log()
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.t.Error(err)
		}
	}
}
