//go:build linux && netns

package netlab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// disruptions are the scenarios of TestRecovery. Each returns, at the end of its disruption, the hosts that must link
// again.
var disruptions = []struct {
	name string
	run  func(*Lab) []*Host
}{
	{"router-restart", func(l *Lab) []*Host {
		hosts := linked(l, add(l, Public, Cone))
		hosts[1].Router().Forget()
		return hosts
	}},
	{"router-address", func(l *Lab) []*Host {
		hosts := linked(l, add(l, Public, Cone))
		hosts[1].Router().Connect()
		hosts[1].Router().Forget()
		return hosts
	}},
	{"private-address", func(l *Lab) []*Host {
		hosts := linked(l, add(l, Public, Cone))
		hosts[1].Connect()
		return hosts
	}},
	{"public-address", func(l *Lab) []*Host { // the other public member can pass on the new address
		hosts := linked(l, add(l, Public, Cone, Public))
		hosts[0].Connect()
		return hosts
	}},
	// If the only public member moves, the router drops its packets and nobody can pass on its address. Only a name
	// can lead the other peer to it.
	{"only-public-address", func(l *Lab) []*Host {
		hosts := add(l, Public, Cone)
		hosts[1].Resolve("public.test", hosts[0].IP)
		start(hosts[:1])
		hosts[1].Start(via("public.test:4001")...)
		l.Wait("the link delivers", averaging(time.Now(), hosts...))
		hosts[0].Connect()
		hosts[1].Resolve("public.test", hosts[0].IP)
		return hosts
	}},
	{"sleep", func(l *Lab) []*Host {
		hosts := linked(l, add(l, Public, Cone), "topology.forget_after=5s")
		hosts[1].Signal(syscall.SIGSTOP)
		hosts[1].Router().Forget() // or the sleeper's kernel would still answer
		l.Wait("the sleeper is forgotten", complete(hosts[0]))
		hosts[1].Router().Forget()
		hosts[1].Signal(syscall.SIGCONT)
		return hosts
	}},
	{"late-interface", func(l *Lab) []*Host {
		hosts := []*Host{l.Host("public", Public), l.Router(Cone).Host("late")}
		start(hosts)
		connectLate(l, hosts[1])
		return hosts
	}},
	{"late-interface-mdns", func(l *Lab) []*Host {
		early := l.Host("early", Cone)
		late := early.Router().Host("late")
		early.Start()
		late.Start()
		connectLate(l, late)
		return []*Host{early, late}
	}},
}

// linked starts the hosts and returns them once every pair averages.
func linked(l *Lab, hosts []*Host, assignments ...string) []*Host {
	l.t.Helper()
	start(hosts, assignments...)
	l.Wait("all links deliver", meshed(time.Now(), hosts))
	return hosts
}

// meshed holds if every pair of the hosts has averaged since a time.
func meshed(since time.Time, hosts []*Host) func() error {
	return all(complete(hosts...), degree(len(hosts)-1, hosts...), averaging(since, hosts...))
}

// connectLate connects a host after its agent has had several seconds to fail and back off.
func connectLate(l *Lab, h *Host) {
	l.t.Helper()
	l.Wait(h.Name+" trains alone", each([]*Host{h}, func(_ *Host, s State) error {
		if s.Round < 10 {
			return fmt.Errorf("round %d", s.Round)
		}
		return nil
	}))
	h.Connect()
}

// awaitRecovery returns how long the hosts take until every pair averages again.
func awaitRecovery(l *Lab, hosts []*Host) time.Duration {
	l.t.Helper()
	// An estimate that an agent reads just after the disruption may have been sent before it.
	return l.Wait("recovery", meshed(time.Now().Add(500*time.Millisecond), hosts))
}

func TestRecovery(t *testing.T) {
	t.Parallel()
	for _, d := range disruptions {
		t.Run(d.name, func(t *testing.T) {
			l := parallelLab(t)
			awaitRecovery(l, d.run(l))
		})
	}
}

// TestIntroducerGone does not run in parallel: with its agents, the others would overload two cores.
func TestIntroducerGone(t *testing.T) {
	const forget = "topology.forget_after=10s"
	l := New(t, binary)
	l.Patience = time.Minute
	hosts := add(l, slices.Repeat([]Kind{Public}, 20)...)
	introducer, restarted, staying := hosts[0], hosts[1:6], hosts[6:]
	addr := start(hosts, forget)
	l.Wait("twenty peers form one component", complete(hosts...))
	l.Wait("the address books are written", each(restarted, func(h *Host, _ State) error {
		books, _ := filepath.Glob(filepath.Join(h.Dir, "*.peers"))
		for _, book := range books {
			text, _ := os.ReadFile(book)
			if slices.ContainsFunc(staying, func(other *Host) bool { return strings.Contains(string(text), other.ID) }) {
				return nil
			}
		}
		return fmt.Errorf("no member that stays is in the address books %v", books)
	}))

	introducer.Stop(syscall.SIGKILL)
	for i, h := range restarted {
		h.Stop([]syscall.Signal{syscall.SIGKILL, syscall.SIGINT}[i%2])
		h.Connect() // at its old address the others could find it without its address book
	}
	for _, h := range restarted {
		h.Start(via(addr, forget)...)
	}
	l.Wait("nineteen peers form one component", complete(hosts[1:]...))
	l.Wait("all links deliver", averaging(time.Now(), hosts[1:]...))
}
