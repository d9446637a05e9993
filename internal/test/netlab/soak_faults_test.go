//go:build linux && netns

package netlab

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"
)

// injectFaults deals faults from a shuffled deck until the run is near its end. The planned events come first when
// they are due.
func (s *soak) injectFaults(faults func() []func(), planned []event) {
	var deck []func()
	for {
		switch {
		case len(planned) > 0 && lastStep(s.survivor) >= s.steps-quietSteps/2:
			s.t.Fatalf("the run has no steps left for %d planned events: make it longer", len(planned))
		case len(planned) > 0 && s.progress() >= planned[0].progress:
			planned[0].do()
			planned = planned[1:]
			continue
		case len(planned) == 0 && lastStep(s.survivor) >= s.steps-quietSteps:
			return
		}
		s.sleep(s.between(5*time.Second, 30*time.Second))
		if len(planned) > 0 && s.progress() >= planned[0].progress || lastStep(s.survivor) >= s.steps-quietSteps {
			continue
		}
		if len(deck) == 0 {
			deck = faults()
			s.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		deck[0]()
		deck = deck[1:]
	}
}

// commonFaults returns the faults after which any script trains on.
func (s *soak) commonFaults() []func() {
	short := func() time.Duration { return s.between(deadAfter/5, deadAfter*4/5) }
	long := func() time.Duration { return s.between(deadAfter*6/5, 8*deadAfter) }
	anyHost := func() *Server { return s.members[s.random.IntN(len(s.members))] }
	return []func(){
		func() { s.pause(anyHost(), anyRole, short()) },
		func() { s.pause(anyHost(), anyRole, long()) },
		func() { s.pause(anyHost(), scriptRole, long()) },
		func() { s.pause(anyHost(), agentRole, long()) },
		s.restartLauncher,
	}
}

func (s *soak) trainerFaults() []func() {
	return append(s.commonFaults(),
		func() { s.kill(s.victims()[0], scriptRole) },
		func() { s.kill(s.victims()[0], agentRole) },
		func() { s.reboot(s.victims()[:1]...) },
		func() { s.reboot(s.victims()[:2]...) },
		func() { s.reboot(s.speakerOrVictim()) },
	)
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
	for _, line := range speakerLine.FindAllStringSubmatch(s.output(), -1) {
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
	s.members = append(s.members, h)
	s.awaitTraining("it trains", h)
}

// restartLauncher does nothing in the second half of the run, so that the last launcher can show a leak.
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

// lose kills a host or its script for the rest of the run.
func (s *soak) lose(h *Server, r role) {
	s.announce("kill the %s of %s for good", r, h.Name)
	if r == anyRole {
		h.Kill()
	} else {
		s.signal(h, r, syscall.SIGKILL)
	}
	s.drop(h)
	s.awaitTraining("the others train on", s.members...)
}

// drop exempts a host from further faults, waits and readings.
func (s *soak) drop(h *Server) {
	s.members = slices.DeleteFunc(s.members, func(m *Server) bool { return m == h })
	delete(s.usage.series, "disk of "+h.Name)
}

// stopAndResume stops all peers, and repeats the first command. Each script must continue where it has stopped.
func (s *soak) stopAndResume() {
	s.announce("stop the run")
	s.finish(s.start("stop"), 0)
	s.finish(s.launcher, 1)
	s.checkIdle()
	stopped, logged := lastStep(s.survivor), map[*Server]int{}
	for _, h := range s.members {
		logged[h] = len(h.log())
	}
	if checkpoints, _ := filepath.Glob(filepath.Join(s.project, "out/checkpoint-*")); len(checkpoints) == 0 {
		s.t.Error("the script's checkpoints have not come back from the stopped run")
	}
	s.earlier += s.launcher.output()
	s.launcher = s.start(s.command...)
	s.awaitTraining("the run has resumed", s.members...)
	s.usage = usage{from: s.progress()} // all processes are new
	for h, length := range logged {
		if first := firstStep(h.log()[length:]); first < stopped {
			s.t.Errorf("%s has resumed at step %d, and the run had stopped after step %d", h.Name, first, stopped)
		}
	}
}

// makeFaulty doubles the gradients of the scripts that a host starts from now on. Each of their portions that counted
// would raise the tallies of its samples to 2.
func (s *soak) makeFaulty(h *Server) {
	s.wrong = h
	s.do(func() error { return os.WriteFile(filepath.Join(h.Home, "faulty"), nil, 0o600) })
}

func (s *soak) computeWronglyForAWhile() {
	h := s.victims()[0]
	s.announce("let %s compute wrongly", h.Name)
	s.makeFaulty(h)
	s.kill(h, scriptRole)
	s.awaitExclusion()
	s.sleep(s.between(5*time.Second, 30*time.Second))
	s.announce("repair %s", h.Name)
	s.do(func() error { return os.Remove(filepath.Join(h.Home, "faulty")) })
	s.kill(h, scriptRole)
}

const excludedLine = ` has failed its audits, so the other peers train its portions`

func (s *soak) awaitExclusion() {
	s.lab.Wait("the launcher names "+s.wrong.Name, matches(s.output, s.wrong.Name+excludedLine, 1))
}

func (s *soak) checkNoOtherIsExcluded() {
	for _, h := range s.servers {
		for _, line := range regexp.MustCompile(`(\S+)`+excludedLine+`.*`).FindAllStringSubmatch(h.log(), -1) {
			if line[1] != s.wrong.Name {
				s.t.Errorf("%s says %q, but only %s has computed wrongly", h.Name, line[0], s.wrong.Name)
			}
		}
	}
}
