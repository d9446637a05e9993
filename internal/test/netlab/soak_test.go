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
	secondsPerRow = "0.2"                   // one machine needs 3.2 s for a step
	meanStep      = 1250 * time.Millisecond // on the hosts, including the faults
	firstHosts    = 3
	deadAfter     = 5 * time.Second // network.dead_after of a new run
	quietSteps    = 60              // no fault begins in this many last steps, so that each peer is back for the end
)

// A soak is a run of testdata/finetune.py with faults.
type soak struct {
	*laptop
	steps    int
	random   *rand.Rand
	launcher terminal
	earlier  string    // the output of the launchers that were killed
	members  []*Server // the hosts of the run so far
	// The survivor is paused but never killed, so that a leak in its processes has the whole run to show.
	survivor *Server
	usage    usage
}

// TestSoak trains an unedited script over ssh while peers are killed, paused and added, and the launcher is restarted.
// make launcher-soak runs it.
func TestSoak(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("make launcher-soak runs this test")
	}
	seed := cmp.Or(*soakSeed, uint64(time.Now().Unix()))
	t.Logf("seed %d", seed)
	s := &soak{
		laptop: newLaptop(t, "gpu1", "gpu2", "gpu3", "gpu4", "gpu5"),
		steps:  int(*soakTime / meanStep),
		random: rand.New(rand.NewPCG(seed, 0)),
	}
	s.members, s.survivor = s.servers[:firstHosts], s.servers[firstHosts-1]
	s.lab.Patience = 4 * time.Minute // several scripts may import their libraries at once
	s.lab.Impair(soakDelay, soakLoss)
	s.boot()
	t.Cleanup(func() { s.keepLogs(t.ArtifactDir()) })

	prefix := pythonPrefix(t)
	script := []string{"finetune.py", strconv.Itoa(s.steps)}
	s.launcher = s.start(slices.Concat([]string{
		"--hosts=gpu1,gpu2,gpu3", "--ssh-config", filepath.Join(s.Dir, "ssh_config"), "--venv", prefix, "--", "python3",
	}, script, []string{secondsPerRow})...)
	s.awaitTraining("the run has begun", s.members...)
	begun := time.Now()
	s.injectFaults()
	s.lab.Wait("the last step is done", func() error { return s.reached(s.survivor, s.steps) })
	s.finish(s.launcher, 0, `^finished +gpu1, gpu2, gpu3, gpu4, gpu5$`, `^files `, `^model `)
	t.Logf("%d steps in %v", s.steps, time.Since(begun).Round(time.Second))
	s.checkIdle()
	s.usage.checkFlat(t)

	alone := exec.Command(filepath.Join(prefix, "bin/python3"), append(script, "0")...)
	alone.Dir, alone.Env = t.TempDir(), []string{"OMP_NUM_THREADS=1", "HOME=" + s.Dir}
	s.do(func() error { return os.CopyFS(alone.Dir, os.DirFS("testdata")) })
	s.do(func() error {
		if output, err := alone.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", alone, err, output)
		}
		return nil
	})
	checkResults(t, filepath.Join(s.project, "out"), filepath.Join(alone.Dir, "out"))
}

// pythonPrefix returns the environment of the interpreter in the variable PYTHON.
func pythonPrefix(t *testing.T) string {
	t.Helper()
	python := cmp.Or(os.Getenv("PYTHON"), "python3")
	prefix, err := exec.Command(python, "-c", "import sys, torch, transformers; print(sys.prefix)").Output()
	if err != nil {
		t.Fatalf("%s: %v: set PYTHON to an interpreter that has PyTorch, transformers and accelerate", python, err)
	}
	return strings.TrimSpace(string(prefix))
}

// injectFaults deals faults from a shuffled deck until the run is near its end. Hosts are added in the first quarter of
// the run, so that the later quarters are comparable. The launcher is killed in the first half, so that the last one
// lives long enough to show a leak.
func (s *soak) injectFaults() {
	var deck []func()
	for {
		s.sleep(s.between(5*time.Second, 30*time.Second))
		if s.progress() >= float64(len(s.members)-firstHosts+1)/12 && len(s.members) < len(s.servers) {
			s.addHost()
			continue
		}
		if lastStep(s.survivor) >= s.steps-quietSteps {
			return
		}
		if len(deck) == 0 {
			deck = s.faults()
			s.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		deck[0]()
		deck = deck[1:]
	}
}

func (s *soak) faults() []func() {
	short := func() time.Duration { return s.between(deadAfter/5, deadAfter*4/5) }
	long := func() time.Duration { return s.between(deadAfter*6/5, 8*deadAfter) }
	anyHost := func() *Server { return s.members[s.random.IntN(len(s.members))] }
	return []func(){
		func() { s.kill(s.victims()[0], scriptRole) },
		func() { s.kill(s.victims()[0], agentRole) },
		func() { s.reboot(s.victims()[:1]...) },
		func() { s.reboot(s.victims()[:2]...) },
		func() { s.reboot(s.speakerOrVictim()) },
		func() { s.pause(anyHost(), anyRole, short()) },
		func() { s.pause(anyHost(), anyRole, long()) },
		func() { s.pause(anyHost(), scriptRole, long()) },
		func() { s.pause(anyHost(), agentRole, long()) },
		s.restartLauncher,
	}
}

func (s *soak) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(s.random.Int64N(int64(most-least)))).Round(100 * time.Millisecond)
}

// victims returns the hosts that may be killed, in random order.
func (s *soak) victims() []*Server {
	hosts := slices.DeleteFunc(slices.Clone(s.members), func(h *Server) bool { return h == s.survivor })
	s.random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	return hosts
}

var speakerLine = regexp.MustCompile(`(?m)^speaker +(gpu\d)`)

// speakerOrVictim returns the speaker, or another host once the survivor speaks.
func (s *soak) speakerOrVictim() *Server {
	speaker := s.members[0].Name
	for _, line := range speakerLine.FindAllStringSubmatch(s.earlier+s.launcher.output(), -1) {
		speaker = line[1]
	}
	s.t.Logf("%s is the speaker", speaker)
	hosts := s.victims()
	return hosts[max(0, slices.IndexFunc(hosts, func(h *Server) bool { return h.Name == speaker }))]
}

func (s *soak) announce(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%s step %d: %s", time.Now().Format(time.TimeOnly), lastStep(s.survivor), fmt.Sprintf(format, args...))
}

func (s *soak) kill(h *Server, r role) {
	s.announce("kill the %s of %s", r, h.Name)
	s.signal(h, r, syscall.SIGKILL)
	s.awaitTraining("it trains again", h)
}

func (s *soak) pause(h *Server, r role, d time.Duration) {
	s.announce("pause the %s of %s for %v", r, h.Name, d)
	s.signal(h, r, syscall.SIGSTOP)
	s.sleep(d)
	s.signal(h, r, syscall.SIGCONT)
	s.awaitTraining("it trains again", h)
}

func (s *soak) signal(h *Server, r role, signal syscall.Signal) {
	s.t.Helper()
	pids := h.pids(r)
	if len(pids) == 0 {
		s.t.Fatalf("%s has no %s among %q", h.Name, r, h.Processes())
	}
	for _, pid := range pids {
		syscall.Kill(pid, signal)
	}
}

func (s *soak) reboot(hosts ...*Server) {
	down := s.between(time.Second, 30*time.Second)
	for _, h := range hosts {
		s.announce("kill the host %s for %v", h.Name, down)
		h.Kill()
	}
	s.sleep(down)
	for _, h := range hosts {
		h.Boot()
	}
	s.awaitTraining("it trains again", hosts...)
}

func (s *soak) addHost() {
	h := s.servers[len(s.members)]
	s.announce("add %s", h.Name)
	s.finish(s.start("add", h.Name), 0)
	s.members = s.servers[:len(s.members)+1]
	s.awaitTraining("it trains", h)
}

func (s *soak) restartLauncher() {
	if s.progress() > 0.5 {
		return
	}
	down := s.between(time.Second, 30*time.Second)
	s.announce("kill the launcher for %v", down)
	s.launcher.Process.Kill()
	s.launcher.Wait()
	s.earlier += s.launcher.output()
	s.sleep(down)
	s.launcher = s.start("attach")
	s.lab.Wait("it is attached again", matches(s.launcher.output, `^dashboard `, 1))
}

var stepLine = regexp.MustCompile(`reached step (\d+)`)

// lastStep returns the step that the host's script has logged last.
func lastStep(h *Server) int {
	log := h.log()
	line := stepLine.FindStringSubmatch(log[max(0, strings.LastIndex(log, "reached step")):])
	if line == nil {
		return 0
	}
	step, _ := strconv.Atoi(line[1])
	return step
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

// keepLogs copies the output of the launchers and the peers, and the samples of memory and disk use, to a folder.
func (s *soak) keepLogs(dir string) {
	files := map[string]string{"usage.csv": s.usage.csv(), "launcher.log": s.earlier + s.launcher.output()}
	for _, h := range s.members {
		files[h.Name+".log"] = h.log()
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.t.Error(err)
		}
	}
}
