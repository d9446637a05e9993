//go:build linux && netns

package netlab

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// binary is the path of starling.
var binary = os.Getenv("NETLAB_STARLING")

func TestMain(m *testing.M) {
	if binary == "" {
		dir, err := os.MkdirTemp("", "netlab")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		if binary, err = testkit.BuildStarling(dir); err != nil {
			panic(err)
		}
	}
	m.Run()
}

func parallelLab(t *testing.T) *Lab {
	t.Parallel()
	return New(t, binary)
}

// set returns the flags that set keys of the configuration, and turns mDNS off.
func set(assignments ...string) []string {
	flags := []string{"--set", "network.discovery.mdns=false"}
	for _, a := range assignments {
		flags = append(flags, "--set", a)
	}
	return flags
}

// via returns the flags of an agent that knows only the given address.
func via(addr string, assignments ...string) []string {
	return append(set(assignments...), "--peer", addr)
}

// start starts the first host, and then the others with the address that it prints first. It returns that address.
func start(hosts []*Host, assignments ...string) string {
	hosts[0].t.Helper()
	hosts[0].Start(set(assignments...)...)
	addr := hosts[0].Listening()
	for _, h := range hosts[1:] {
		h.Start(via(addr, assignments...)...)
	}
	return addr
}

// add adds one host of each given kind, named by kind and position.
func add(l *Lab, kinds ...Kind) []*Host {
	var hosts []*Host
	for _, kind := range kinds {
		hosts = append(hosts, l.Host(fmt.Sprint(kind, len(l.hosts)), kind))
	}
	return hosts
}

// all is the conjunction of conditions.
func all(conditions ...func() error) func() error {
	return func() error {
		for _, condition := range conditions {
			if err := condition(); err != nil {
				return err
			}
		}
		return nil
	}
}

// each holds if check accepts the state of every host.
func each(hosts []*Host, check func(*Host, State) error) func() error {
	return func() error {
		for _, h := range hosts {
			s, err := h.State()
			if err != nil {
				return err
			}
			if err := check(h, s); err != nil {
				return fmt.Errorf("%s: %w", h.Name, err)
			}
		}
		return nil
	}
}

// neighbours returns the hosts to which s has a link.
func neighbours(s State, hosts []*Host) []*Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *Host) bool { return !s.Member(h).Neighbour })
}

// complete holds if the hosts are the members of the run, form one component, and have all their neighbours.
func complete(hosts ...*Host) func() error {
	return all(each(hosts, func(_ *Host, s State) error {
		if links := len(neighbours(s, hosts)); len(s.Peers) != len(hosts) || links != s.Degree {
			return fmt.Errorf("%d of %d members, %d of %d neighbours", len(s.Peers), len(hosts), links, s.Degree)
		}
		return nil
	}), connected(hosts...))
}

// degree holds if every host has n neighbours in its graph. It detects a graph that omits an edge without need.
func degree(n int, hosts ...*Host) func() error {
	return each(hosts, func(_ *Host, s State) error {
		if s.Degree != n {
			return fmt.Errorf("degree %d, want %d", s.Degree, n)
		}
		return nil
	})
}

// connected holds if the links among the hosts form one component.
func connected(hosts ...*Host) func() error {
	return func() error {
		reached := []*Host{hosts[0]}
		for i := 0; i < len(reached); i++ {
			s, err := reached[i].State()
			if err != nil {
				return err
			}
			for _, h := range neighbours(s, hosts) {
				if !slices.Contains(reached, h) {
					reached = append(reached, h)
				}
			}
		}
		if len(reached) < len(hosts) {
			return fmt.Errorf("the component of %s has %d of %d peers", hosts[0].Name, len(reached), len(hosts))
		}
		return nil
	}
}

// bestPath is the path that a link between two kinds of host should end up on.
func bestPath(a, b Kind) string {
	switch {
	case a == Public || b == Public:
		return "direct"
	case a == Symmetric || b == Symmetric:
		return "relayed"
	default:
		return "punched"
	}
}

// onBestPaths holds if every link among the hosts is on its best path.
func onBestPaths(hosts ...*Host) func() error {
	return each(hosts, func(h *Host, s State) error {
		for _, other := range neighbours(s, hosts) {
			if got, want := s.Member(other).Path, bestPath(h.Kind, other.Kind); got != want {
				return fmt.Errorf("the link to %s is %s, want %s", other.Name, got, want)
			}
		}
		return nil
	})
}

// arrivals returns when the estimates arrived that h has received from another host since a time, and mixed.
// Rounds alone prove nothing, because a peer without links also completes them.
func arrivals(h, from *Host, since time.Time) []time.Time {
	var times []time.Time
	for _, mix := range h.Events("mix") {
		for _, used := range mix.Used {
			at := mix.Time.Add(-time.Duration(used.Age * float64(time.Second)))
			if used.Peer == from.ID && used.Fresh && at.After(since) {
				times = append(times, at)
			}
		}
	}
	return times
}

// averaging holds if the hosts form one component, and every link among them has delivered an estimate in both
// directions since a time.
func averaging(since time.Time, hosts ...*Host) func() error {
	return all(each(hosts, func(h *Host, s State) error {
		for _, other := range neighbours(s, hosts) {
			if len(arrivals(h, other, since)) == 0 {
				return fmt.Errorf("no new estimate from %s", other.Name)
			}
		}
		if len(neighbours(s, hosts)) == 0 {
			return fmt.Errorf("no link to any of the other %d", len(hosts)-1)
		}
		return nil
	}), connected(hosts...))
}

// cannotLink holds if every host has warned, since a time, that it cannot link to a member.
func cannotLink(since time.Time, hosts ...*Host) func() error {
	return func() error {
		for _, h := range hosts {
			if !slices.ContainsFunc(h.Events("warn"), func(e Event) bool { return e.ID == "W124" && e.Time.After(since) }) {
				return fmt.Errorf("%s has not logged warning W124", h.Name)
			}
		}
		return nil
	}
}

// checkNoLinkFailed fails the test if a link among the hosts has gone down since a time, except by a change of the
// graph.
func checkNoLinkFailed(t *testing.T, since time.Time, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		for _, e := range h.Events("link") {
			i := slices.IndexFunc(hosts, func(other *Host) bool { return other.ID == e.Peer })
			if i >= 0 && !e.Up && e.Reason != "rewired" && e.Time.After(since) {
				t.Errorf("%s: the link to %s went down: %s", h.Name, hosts[i].Name, e.Reason)
			}
		}
	}
}
