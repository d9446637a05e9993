package eventlog

import "testing"

// In a topology file numbered from 1, the simulated peer with the ID 2 is called 3.
func TestFilterPrefersNumberedNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want, name string
		matches    bool
	}{{"3", "3", true}, {"2", "3", false}, {"2", "paris", true}, {"2", "", true}} {
		f := Filter{Peers: []string{c.want}}
		if got := f.wantsPeer(&Line{Peer: "2", Name: c.name}); got != c.matches {
			t.Errorf("--peer %s on peer 2 called %q: %t", c.want, c.name, got)
		}
	}
}
