package doctest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// install builds the binary once and returns its directory.
func install(t *testing.T) string {
	t.Helper()
	dir, err := installed()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// installation is the command that builds the binary, run in the repository's root.
const installation = "go install ./cmd/starling"

var installed = sync.OnceValues(func() (string, error) {
	r := reader{ctx: context.Background(), installed: programs}
	return programs, r.shell(root(), `GOFLAGS="$GOFLAGS -ldflags=-s" `+installation) // links faster
})

// programs is the directory of the binary.
var programs string

func TestMain(m *testing.M) {
	var err error
	if programs, err = os.MkdirTemp("", "doctest"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	testkit.Overlap(4)
	code := m.Run()
	os.RemoveAll(programs)
	os.Exit(code)
}

func TestCommands(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	runCommands(t, slices.DeleteFunc(pages(t), page.inLaboratory))
}

// TestCommandsOfTheLaboratory is long, because those pages simulate whole comparisons.
func TestCommandsOfTheLaboratory(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	runCommands(t, slices.DeleteFunc(pages(t), func(p page) bool { return !p.inLaboratory() }))
}

func (p page) inLaboratory() bool { return strings.HasPrefix(p.path, "docs/lab/") }

// runCommands runs each page's commands in order, in a directory per page.
func runCommands(t *testing.T, all []page) {
	t.Helper()
	programs := install(t)
	for _, p := range all {
		list, err := p.commands()
		if err != nil {
			t.Error(err)
		}
		if len(list) == 0 || p.path == tutorial {
			continue
		}
		t.Run(p.path, func(t *testing.T) {
			t.Parallel()
			r := newReader(t)
			r.installed = programs
			for _, c := range list {
				if args, ok := strings.CutPrefix(c.text, "go run ./cmd/starling "); ok {
					c.text = "starling " + args // already built
				}
				if p.path == "docs/TABLES.md" && c.text == "starling up" { // the page has the reader edit agent.yaml
					c.text += " -f agent.yaml -f " + firstYAML(t, p, r.dir) + " --min-peers 1"
				}
				began, rule := time.Now(), ruleOf(c.text)
				if err := rule.try(r, c); err != nil {
					t.Errorf("%s: %s\n%s\n%v", c.where, c.text, rule.why, err)
				}
				t.Logf("%s: %s: %s (%.1f s)", c.where, c.text, rule.why, time.Since(began).Seconds())
			}
		})
	}
}

// notCommands are code spans of pages that only look like commands.
var notCommands = map[string]string{
	"starling run key 1":  "bytes that are hashed", // docs/reference/PROTOCOL.md
	"starling run name 1": "bytes that are hashed",
}

// TestInlineToolCommands checks the tests, make targets and benchmarks that inline code runs.
func TestInlineToolCommands(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	r := newReader(t)
	for _, p := range pages(t) {
		for _, begin := range []string{"go test", "TEST_TIER=study go test", "make", "python3 -m"} {
			for _, text := range p.mentions(begin) {
				if err := ruleOf(text).try(r, command{text: text}); err != nil {
					t.Errorf("%s: %s: %v", p.path, text, err)
				}
			}
		}
	}
}

// TestInlineStarlingCommands checks that the commands and flags in inline code and in manifest comments exist.
func TestInlineStarlingCommands(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	r := newReader(t)
	r.installed = install(t)
	mentioned := map[string]string{} // command to file
	for _, p := range pages(t) {
		for _, text := range p.mentions("starling") {
			mentioned[text] = p.path
		}
	}
	files, err := filepath.Glob(filepath.Join(root(), "testnet", "networks", "*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		for _, m := range comments.FindAllStringSubmatch(read(t, "testnet/networks/"+filepath.Base(file)), -1) {
			mentioned[m[1]] = file
		}
	}
	for text, where := range mentioned {
		if _, ok := notCommands[text]; ok {
			continue
		}
		if err := r.checkUsage(text); err != nil {
			t.Errorf("%s: %s: %v", where, text, err)
		}
	}
}

var (
	comments = regexp.MustCompile(`(?m)^#   (starling .*)$`)
	useLine  = regexp.MustCompile(`(?m)^Usage:\n  (starling[a-z -]*?)( [^a-z].*)?$`)
)

// checkUsage runs a command with --help. The flags must parse, and the help must be its own, not its parent's.
func (r *reader) checkUsage(text string) error {
	text, _, _ = strings.Cut(text, " -- ") // what follows is another program's
	help, err := r.output(text + " --help")
	if err != nil {
		return err
	}
	use := useLine.FindStringSubmatch(help)
	if use == nil {
		return fmt.Errorf("its help has no usage line:\n%s", help)
	}
	rest, ok := strings.CutPrefix(text, use[1])
	group := strings.Contains(help, "\n  "+use[1]+" [command]\n")
	if !ok || group && regexp.MustCompile(`^ [a-z]`).MatchString(rest) {
		return fmt.Errorf("%s has no such command", use[1])
	}
	return nil
}

func TestCheckUsage(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	r := newReader(t)
	r.installed = install(t)
	for text, right := range map[string]bool{
		"starling testnet run x.yaml --only pulse": true, "starling testnet": true, "starling --help": true,
		"starling testnet walk": false, "starling tea": false, "starling up --sugar": false,
	} {
		if err := r.checkUsage(text); (err == nil) != right {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// firstYAML writes the first YAML block of a page to a file in dir, and returns its path.
func firstYAML(t *testing.T, p page, dir string) string {
	t.Helper()
	_, text, _ := strings.Cut(p.text, "```yaml\n")
	text, _, _ = strings.Cut(text, "```")
	path := filepath.Join(dir, "page.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
