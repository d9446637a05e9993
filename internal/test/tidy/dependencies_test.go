package tidy

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// unwanted lists packages that the program does not use and that would lengthen its first build, which
// `make build-time` measures. The root package of libp2p imports all but the last two.
var unwanted = []string{
	"github.com/libp2p/go-libp2p/config",
	"github.com/pion/",
	"github.com/quic-go/webtransport-go",
	"github.com/quic-go/quic-go/http3",
	"github.com/gorilla/websocket",
	"github.com/flynn/noise",
	"go.uber.org/fx",
	"go.uber.org/dig",
	"github.com/invopop/jsonschema", // only tests generate and check the schemas
	"github.com/santhosh-tekuri/jsonschema",
}

func TestNoUnwantedDependencies(t *testing.T) {
	t.Parallel()
	const format = "{{range .Imports}}{{$.ImportPath}} imports {{.}}\n{{end}}"
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, module+"/cmd/starling").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list: %v", err)
	}
	isUnwanted := func(pkg string) bool {
		return slices.ContainsFunc(unwanted, func(prefix string) bool { return strings.HasPrefix(pkg, prefix) })
	}
	for line := range strings.Lines(string(out)) {
		if from, to, _ := strings.Cut(line, " imports "); isUnwanted(to) && !isUnwanted(from) {
			t.Errorf("%s, which slows the first build", strings.TrimSpace(line))
		}
	}
}
