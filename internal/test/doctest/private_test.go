package doctest

import (
	"regexp"
	"strings"
	"testing"
)

func TestPagesCreatePrivateRuns(t *testing.T) {
	t.Parallel()
	creates, found := regexp.MustCompile(`(?m)^\$ starling (agent )?init\b[^#\n]*`), 0
	for _, p := range pages(t) {
		for _, command := range creates.FindAllString(p.text, -1) {
			if found++; !strings.Contains(command, " --key ") {
				t.Errorf("%s creates an open run: add --key to %s", p.path, command)
			}
		}
	}
	if found == 0 {
		t.Error("no page creates a run")
	}
}
