package deploy

import (
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// initial stands for the user's file from starling init.
const initial = "version: 1\nrun: lab\nidentity: {key_file: agent.key}\naccess: {key_file: run.key}\n"

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.FromSlash(path))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// find returns the first group of a pattern.
func find(t *testing.T, text, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("nothing matches %s", pattern)
	}
	return m[1]
}

// field returns the value at a path in a YAML document.
func field[T any](t *testing.T, document, path string) (value T) {
	t.Helper()
	p, err := yaml.PathString(path)
	if err == nil {
		err = p.Read(strings.NewReader(document), &value)
	}
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return value
}

// load returns the configuration that an agent gets from its arguments. It accepts only released flags, which
// internal/test/compat keeps in the binary.
func load(t *testing.T, args []string, files map[string]string, environ ...string) *config.Config {
	t.Helper()
	if len(args)%2 != 1 || args[0] != "up" {
		t.Fatalf("arguments %q: want up and flags with values", args)
	}
	sources := settings.Sources{Environ: environ, DenyWarnings: true}
	for pair := range slices.Chunk(args[1:], 2) {
		flag, value := pair[0], pair[1]
		switch {
		case flag == "-f" && files[value] != "":
			sources.Files = append(sources.Files, settings.File{Name: value, Text: []byte(files[value])})
		case flag == "--set":
			sources.Set = append(sources.Set, value)
		case flag == "--peer":
			sources.Set = append(sources.Set, "network.peers=["+value+"]")
		default:
			t.Fatalf("%s %s: unknown flag or file", flag, value)
		}
	}
	c, _, err := config.Load(sources)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// wantState checks that the identity and the checkpoints are in a folder that outlasts the process.
func wantState(t *testing.T, c *config.Config, folder string) {
	t.Helper()
	for _, path := range []settings.Path{c.Identity.KeyFile, c.Checkpoint.Dir} {
		if !strings.HasSuffix(filepath.ToSlash(filepath.Dir(string(path))), folder) {
			t.Errorf("%s is not in %s", path, folder)
		}
	}
}

// wantPort checks that the agent listens on the TCP port at which the others dial it.
func wantPort(t *testing.T, c *config.Config, port string) {
	t.Helper()
	if !slices.Contains(c.Network.Listen, "/ip4/0.0.0.0/tcp/"+port) {
		t.Errorf("the agent listens on %q, want port %s", c.Network.Listen, port)
	}
}

func TestSlurm(t *testing.T) {
	t.Parallel()
	script := read(t, "slurm/starling.sbatch")
	line := strings.NewReplacer(`"$command"`, "up", `"$peers"`, "n1:20070,n2:20070").
		Replace(find(t, script, `(?m)^ +starling (.*) -- "\$@"`))
	files := map[string]string{"agent.yaml": initial, "-": find(t, script, `(?s)<<'YAML' &\n(.*\n)YAML\n`)}
	c := load(t, strings.Fields(line), files, "SLURM_JOB_ID=7", "SLURM_PROCID=3", "SLURM_LOCALID=1", "PORT_PREFIX=2007")
	wantState(t, c, "peers/3")
	wantPort(t, c, "20071")
}

func TestKubernetes(t *testing.T) {
	t.Parallel()
	kinds := map[string]string{}
	for document := range strings.SplitSeq(read(t, "kubernetes/starling.yaml"), "\n---\n") {
		kinds[field[string](t, document, "$.kind")] = document
	}
	files := map[string]string{
		"/etc/starling/config/agent.yaml": field[map[string]string](t, kinds["ConfigMap"], "$.data")["agent.yaml"],
	}
	const container = "$.spec.template.spec.containers[0]"
	c := load(t, field[[]string](t, kinds["Job"], container+".args"), files, "JOB_COMPLETION_INDEX=3")
	wantState(t, c, "/state/3")
	port := field[string](t, kinds["Service"], "$.spec.ports[0].port")
	wantPort(t, c, port)
	service := field[string](t, kinds["Service"], "$.metadata.name") + ":" + port
	if !slices.Contains(c.Network.Peers, service) {
		t.Errorf("the peers %q lack the Service %s", c.Network.Peers, service)
	}
	probed := "0.0.0.0:" + field[string](t, kinds["Job"], container+".ports[2].containerPort")
	if c.Observe.HTTP != probed {
		t.Errorf("observe.http is %s, but the probes use %s", c.Observe.HTTP, probed)
	}
}

func TestCompose(t *testing.T) {
	t.Parallel()
	compose := read(t, "compose/compose.yaml")
	var file struct {
		Agent struct {
			Command     []string
			Configs     []struct{ Target string }
			Healthcheck struct{ Test []string }
		} `yaml:"x-agent"`
		Services map[string]any
	}
	if err := yaml.Unmarshal([]byte(compose), &file); err != nil || len(file.Agent.Configs) != 1 {
		t.Fatalf("want x-agent with one config: %+v, %v", file.Agent, err)
	}
	c := load(t, file.Agent.Command, map[string]string{file.Agent.Configs[0].Target: read(t, "compose/agent.yaml")})
	wantState(t, c, "/state")
	wantPort(t, c, "4001")
	for name := range file.Services {
		if !slices.Contains(c.Network.Peers, name+":4001") {
			t.Errorf("the peers %q lack service %s", c.Network.Peers, name)
		}
	}
	if url := "http://" + c.Observe.HTTP + "/readyz"; !slices.Contains(file.Agent.Healthcheck.Test, url) {
		t.Errorf("the health check %q does not use %s", file.Agent.Healthcheck.Test, url)
	}
}

func TestSystemd(t *testing.T) {
	t.Parallel()
	unit := strings.NewReplacer("\\\n", " ", "%S", "/var/lib", "%t", "/run").Replace(read(t, "systemd/starling.service"))
	args := strings.Fields(find(t, unit, `(?m)^ExecStart=\S+/starling (.*)`))
	c := load(t, args, map[string]string{"/etc/starling/agent.yaml": initial})
	wantState(t, c, "/var/lib/"+find(t, unit, `(?m)^StateDirectory=(.*)`))
	key := find(t, unit, `(?m)^ExecStartPre=.* (\S+)$`)
	if !strings.HasSuffix(filepath.ToSlash(string(c.Access.KeyFile)), key) {
		t.Errorf("the agent reads the run key from %s, but the unit copies it to %s", c.Access.KeyFile, key)
	}
}

func TestImageHasTheGoVersionOfTheModule(t *testing.T) {
	t.Parallel()
	image := find(t, read(t, "../Dockerfile"), `FROM golang:(\S+)`)
	if module := find(t, read(t, "../go.mod"), `(?m)^go (\d+\.\d+)`); image != module {
		t.Errorf("the Dockerfile builds with Go %s, but go.mod needs %s", image, module)
	}
}

func TestBuildContextHasEveryPackage(t *testing.T) {
	t.Parallel()
	rules := strings.Split(read(t, "../.dockerignore"), "\n")
	module := find(t, read(t, "../go.mod"), `(?m)^module (\S+)`)
	packages := []string{"cmd/starling"}
	for i := 0; i < len(packages); i++ {
		if top, _, _ := strings.Cut(packages[i], "/"); !slices.Contains(rules, "!"+top) {
			t.Errorf("the binary needs %s: add !%s to .dockerignore", packages[i], top)
		}
		p, err := build.ImportDir(filepath.Join("..", packages[i]), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range p.Imports {
			if dir, ours := strings.CutPrefix(path, module+"/"); ours && !slices.Contains(packages, dir) {
				packages = append(packages, dir)
			}
		}
	}
}
