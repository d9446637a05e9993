package config

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/starling-ml/starling/settings"
)

func load(text string) (*Config, error) {
	c, _, err := Load(settings.Sources{Files: []settings.File{{Name: "agent.yaml", Text: []byte(text)}}})
	return c, err
}

// FuzzConfig checks that Load never panics.
func FuzzConfig(f *testing.F) {
	f.Add("version: 1\nrun: lab\n")
	f.Add("version: 1\nrun: lab\nnetwork: {listen: [/ip4/0.0.0.0/tcp/0], peers: [/ip4/1.2.3.4/tcp/1/p2p/12D3KooW]}")
	f.Add("version: 1\nrun: lab\ndata: {index: 1, partitions: [{}, {partition: dirichlet, alpha: 0.3}]}")
	f.Add("version: 1\nrun: lab\ntopology: {graph: edges, edges: [[0, 1]], members: [a, b]}\naccess: {allow: [a]}")
	f.Add("version: 1\nrun: lab\nworker: {kind: exec, command: [a]}\ntrain: {share: shards}\ndata: {samples: 9, batch: 2}")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := load(text); err != nil && err.Error() == "" {
			t.Fatal("empty error message")
		}
	})
}

func TestMinimalFile(t *testing.T) {
	t.Parallel()
	c, err := load("version: 1\nrun: lab\n")
	if err != nil {
		t.Fatal(err)
	}
	if c.Name == "" || c.Checkpoint.Keep != 3 || c.Observe.HTTP != "127.0.0.1:7777" || c.Topology.Graph != "exponential" {
		t.Errorf("the defaults are %+v", c)
	}
}

func TestLoadReportsAllProblems(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text string
		want       []string
	}{
		{"nothing", "{}", []string{"version", "run"}},
		{"a typo", "version: 1\nrun: lab\nnetwork: {listne: []}", []string{
			`agent.yaml:3:11: unknown key "listne"; did you mean "listen"?`,
		}},
		{"several", "version: 1\nrun: lab\ncheckpoint: {keep: 0, every: 5}\ntrain: {recipe: quorun}\n", []string{
			"agent.yaml:3:20: checkpoint.keep", "agent.yaml:3:30: checkpoint.every", `did you mean "quorum"?`,
		}},
		{"an address", "version: 1\nrun: lab\nnetwork: {listen: [\"0.0.0.0:4001\"]}", []string{
			`"0.0.0.0:4001"`, "write /ip4/0.0.0.0/tcp/4001",
		}},
		{"port 0 announced", "version: 1\nrun: lab\nnetwork: {announce: [/ip4/1.2.3.4/tcp/0]}", []string{
			"give the real port",
		}},
		{"nowhere", "version: 1\nrun: lab\nnetwork: {listen: [], discovery: {mdns: false}}", []string{
			"no listen address, bootstrap peer or discovery",
		}},
		{"an index", "version: 1\nrun: lab\ndata: {index: 2, partitions: [{}, {}]}", []string{
			"data.index: 2 is not among the 2 partitions; indices are 0 to 1",
		}},
		{
			"divided data that differ",
			"version: 1\nrun: lab\ntrain: {share: speed}\ndata: {partitions: [{}, {only_classes: [7]}]}",
			[]string{"train.share: speed divides data that all peers have, and data.partitions.1 deals them otherwise"},
		},
		{"relative step time", "version: 1\nrun: lab\nworker: {compute: {step: 10x}}", []string{
			"worker.compute.step: cannot be a multiple in an agent's configuration; write a time, as in 40ms",
		}},
		{"a file without members", "version: 1\nrun: lab\ntopology: {graph: file, file: lab.edges}", []string{
			"topology.members: missing",
		}},
		{"an instant", "version: 1\nrun: lab\ntestnet: {start_at: soon}", []string{"testnet.start_at"}},
		{"a level", "version: 1\nrun: lab\nobserve: {events: {level: steps}}", []string{
			"observe.events.level", "always, window, step",
		}},
		{"a run of two lines", "version: 1\nrun: \"a\\nb\"\n", []string{"agent.yaml:2:6: run: text", "cannot be printed"}},
		{"escape sequence in the name", "version: 1\nrun: lab\nname: \"\\e[31m\"", []string{"name: text"}},
		{"no key", "version: 1\nrun: lab\nidentity: {key_file: ''}", []string{"identity.key_file: is empty"}},
		{"short dead_after", "version: 1\nrun: lab\nnetwork: {dead_after: 1ns}", []string{"1ns is shorter than 100ms"}},
		{"a port alone", "version: 1\nrun: lab\nobserve: {http: '7777'}", []string{`observe.http: "7777": want host:port`}},
		{"no port", "version: 1\nrun: lab\nobserve: {http: '127.0.0.1:77777'}", []string{"want host:port"}},
		{"public HTTP without a password", "version: 1\nrun: lab\nobserve: {http: ':7777'}", []string{
			"observe.http: :7777 can be reached from other machines: set observe.password_file",
		}},
		{"a worker", "version: 1\nrun: lab\nworker: {kind: magic}", []string{"worker.kind", "builtin, attach, exec"}},
		{"no script", "version: 1\nrun: lab\nworker: {kind: exec}", []string{
			"worker.command: missing; write the training script, as in [python3, train.py]",
		}},
		{"command without exec", "version: 1\nrun: lab\nworker: {command: [x]}", []string{"set worker.kind: exec"}},
		{
			"a code that cannot decode",
			"version: 1\nrun: lab\nworker: {kind: attach}\ntrain: {recipe: coded, momentum: 0.9, estimator: {kind: spider}}\n",
			[]string{
				"train.recipe: coded cannot train a script", "topology.graph: under recipe coded, every peer decodes",
				"train.momentum: recipe coded needs updates that", "train.estimator.kind: recipe coded needs updates that",
			},
		},
		{
			"a code for data that differ",
			"version: 1\nrun: lab\ntrain: {recipe: coded}\ndata: {partitions: [{only_classes: [7]}]}\ntopology: {graph: full}",
			[]string{"train.recipe: coded divides data that all peers have"},
		},
		{"data of unknown size", "version: 1\nrun: lab\nworker: {kind: attach}\ntrain: {share: speed}", []string{
			"set data.samples and data.batch",
		}},
		{"a pace for a script", "version: 1\nrun: lab\nworker: {kind: attach, compute: {step: 1s}}", []string{
			"worker.compute.step: training scripts cannot be paced",
		}},
	} {
		_, err := load(c.text)
		if err == nil {
			t.Errorf("%s: no error", c.name)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v\ndoes not contain %q", c.name, err, want)
			}
		}
	}
}

// Agents in one directory have different keys, and therefore different sockets.
func TestSocketPath(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "identity.sock", "identity: {key_file: b.key}": "b.sock", "identity: {key_file: lab/c}": "lab/c.sock",
		"worker: {socket: mine}": "mine",
	} {
		c, err := load("version: 1\nrun: lab\n" + text)
		if err != nil || c.SocketPath() != filepath.FromSlash(want) {
			t.Errorf("%q: the socket is %s, not %s, %v", text, c.SocketPath(), want, err)
		}
	}
}

func TestAccessIsChecked(t *testing.T) {
	const (
		a = "12D3KooWBiMvbvRnRhoUB3QAh3p3GYAGaDbjxwJHrvNTaSGRMbz2"
		b = "12D3KooWLKAhVSFR6ov1Eno8ngUEwx8Pyapmqv5JtvnDqW6zh3TF"
	)
	_, _, err := Load(settings.Sources{Set: []string{
		"version=1", "run=lab",
		"access.allow=[lab-pc," + a + "]", "topology.members=[" + a + "," + b + "]", "network.upload_limit=50kB/s",
		"network.upload=25kB/s",
	}})
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{
		`"lab-pc" is no peer id`, "topology.members.1: is not in access.allow",
		"network.upload_limit: 400kbit is less than 800kbit", "network.upload: 200kbit is less than 800kbit",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v\nmisses %q", err, want)
		}
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	c := Default()
	c.Run, c.Checkpoint.Dir, c.Observe.HTTP = "${not a variable}", "", ""
	c.Topology.Graph, c.Topology.Edges, c.Topology.Members = "edges", [][]float64{{0, 1}}, []string{"a", "b"}
	c.Train.LR, c.Train.WeightDecay = 1e-7, 2.5e-9
	before := *c
	if err := c.Validate(); err != nil || !reflect.DeepEqual(*c, before) {
		t.Fatalf("error %v, configuration %+v", err, c)
	}
	c.Worker.Kind, c.Checkpoint.Keep = KindExec, 0
	const want = "worker.command: missing; write the training script, as in [python3, train.py]\n" +
		"checkpoint.keep: 0 must be at least 1"
	if err := c.Validate(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if new(Config).Validate() == nil {
		t.Error("the zero configuration is valid")
	}
}
