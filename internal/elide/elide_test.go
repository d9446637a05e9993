package elide

import (
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	t.Parallel()
	for names, want := range map[string]string{
		"":                                    "",
		"a ten-letter":                        "a ten-letter",
		"wörker-number-1 wörker-number-2 hub": "wör…mber-1 wör…mber-2 hub",
		"node1.example.org node2.example.org": "node1.exa… node2.exa…",
		"gpu-node-0017.lab.org gpu-node-0018.lab.org": "…ode-0017… …ode-0018…",
		"the-same-name b the-same-name":               "the…e-name b the…e-name",
	} {
		if got := strings.Join(Names(strings.Fields(names), 10), " "); got != want {
			t.Errorf("Names(%q) = %q, want %q", names, got, want)
		}
	}
}
