package consensus

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

func TestComposeFillsInDefaults(t *testing.T) {
	for given, want := range map[string]Options{
		"": {
			Recipe: "auto", Pulse: &PulseOptions{MaxPieces: 8}, Gamma: 1, Codec: vec.Codec{Kind: vec.Auto, Block: 256},
		},
		"pulse":  {Recipe: "pulse", Pulse: &PulseOptions{MaxPieces: 8}},
		"quorum": {Recipe: "quorum", LocalSteps: 1, Mix: Latest, Weights: InverseAge},
		"backup": {Recipe: "backup", LocalSteps: 1, Mix: Mutual, Late: Skip, Fraction: 0.75},
		"dybw":   {Recipe: "dybw", LocalSteps: 1, Late: Skip},
		"dpsgd":  {Recipe: "dpsgd", LocalSteps: 1},
	} {
		c, err := Compose(Options{Recipe: given}, ring(5, 1))
		if err != nil {
			t.Fatal(err)
		}
		got := c.Options
		if got.Pulse != nil && want.Pulse != nil && *got.Pulse == *want.Pulse {
			got.Pulse, want.Pulse = nil, nil
		}
		if got != want {
			t.Errorf("%q: got %+v, want %+v", given, got, want)
		}
		if len(c.Warnings) > 0 {
			t.Errorf("%q: the defaults warn: %v", given, c.Warnings)
		}
		again, err := Compose(c.Options, nil)
		if err != nil || again.Options.Late != c.Options.Late || again.Options.Mix != c.Options.Mix {
			t.Errorf("%q: Compose is not idempotent: %+v, %v", given, again, err)
		}
	}
}

// An error names the conflict and an alternative.
func TestComposeRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		o    Options
		want []string
	}{
		"unknown recipe": {Options{Recipe: "dbsgd"}, []string{`"dbsgd" is unknown`, "pulse, quorum, dpsgd"}},
		"rate scaling over replicas": {
			Options{Recipe: "quorum", Participation: true}, []string{"does not go with replicas", "use recipe dybw"},
		},
		"rate scaling, backup latest": {
			Options{Recipe: "backup", Mix: Latest, Participation: true}, []string{"already count slow peers in full"},
		},
		"static degrees without mutual": {
			Options{Recipe: "quorum", StaticDegrees: true},
			[]string{"static_degrees needs edges agreed on", "use recipe dybw"},
		},
		"mutual without rounds": {Options{Recipe: "quorum", Mix: Mutual}, []string{"use recipe backup or dybw"}},
		"fragments with a periodic schedule": {
			Options{Recipe: "dpsgd", Codec: vec.Codec{Kind: vec.Fragment}, Schedule: topology.ScheduleSpec{Kind: "base"}},
			[]string{"the same fragment each time", "use codec int8"},
		},
		"momentum over pieces": {Options{Recipe: "pulse", Momentum: 0.5}, []string{"whole", "use recipe quorum"}},
		"momentum over edges":  {Options{Recipe: "dybw", Momentum: 0.5}, []string{"use recipe quorum"}},
		"several at once": {
			Options{Recipe: "backup", Fraction: 1.5, Late: "never", LocalSteps: -1, Quorum: -1, Grace: -1, Timeout: -1},
			[]string{"fraction 1.5", `late "never"`, "local_steps -1", "quorum -1", "grace -1", "timeout -1"},
		},
		"words": {
			Options{Recipe: "backup", Mix: "all", Weights: "equal", Momentum: 1},
			[]string{`mix "all"`, `weights "equal"`, "momentum 1"},
		},
		"pieces": {Options{Recipe: "pulse", Pulse: &PulseOptions{MaxPieces: -1}}, []string{"max_pieces -1"}},
	} {
		_, err := Compose(c.o, nil)
		for _, want := range c.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q in it", name, err, want)
			}
		}
	}
}

func TestComposeWarns(t *testing.T) {
	parts := ring(4, 1)
	isolated := ring(1, 1)
	for id, c := range map[string]Composition{
		"W001 option-unused":             compose(t, Options{Recipe: "dpsgd", Quorum: 2}),
		"W003 fresh-drops-slow":          compose(t, Options{Recipe: "quorum", Mix: Fresh}),
		"W004 mutual-without-coverage":   compose(t, Options{Recipe: "backup", Late: Abort}),
		"W005 carry-waits":               compose(t, Options{Recipe: "dybw", Late: Carry}),
		"W006 quorum-is-all":             compose(t, Options{Recipe: "quorum", Quorum: 2}),
		"W007 large-momentum":            compose(t, Options{Recipe: "quorum", Momentum: 0.9}),
		"W013 momentum-on-old-estimates": compose(t, Options{Recipe: "swift", Momentum: 0.5}),
		"W010 constant-step":             compose(t, Options{Recipe: "adpsgd", RateCap: 1}),
		"W014 long-jumps":                compose(t, Options{Recipe: "noloco", RateCap: 10}),
		"W012 bound-holds-all":           compose(t, Options{Recipe: "dssp", MaxSkip: 1}),
		"W008 pulse-in-part":             compose(t, Options{Recipe: "pulse", Pulse: &PulseOptions{Jump: true}}),
	} {
		if len(c.Warnings) != 1 || c.Warnings[0].ID != id || c.Warnings[0].Text == "" {
			t.Errorf("want only %s, got %v", id, c.Warnings)
		}
	}
	c, err := Compose(Options{Recipe: "quorum", Robust: Clip, Codec: vec.Codec{Kind: vec.TopK}}, nil)
	if err != nil || len(c.Warnings) != 1 || c.Warnings[0].ID != "W011 lag-looks-hostile" {
		t.Errorf("clip with top-k: %v, %v", c.Warnings, err)
	}
	c, err = Compose(Options{}, disjointUnion(parts, isolated))
	if err != nil || len(c.Warnings) != 1 || c.Warnings[0].ID != "W002 parts" {
		t.Errorf("two parts: %v, %v", c.Warnings, err)
	}
}

func compose(t *testing.T, o Options) Composition {
	t.Helper()
	c, err := Compose(o, ring(6, 1))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNewRefusesBrokenConfigs(t *testing.T) {
	good := Config{Self: "a", Members: peerNames(3), Graph: ring(3, 1), Params: []float32{1}}
	for want, change := range map[string]func(c *Config){
		"differ in length":      func(c *Config) { c.Members = peerNames(2) },
		"no initial parameters": func(c *Config) { c.Params = nil },
		"listed twice":          func(c *Config) { c.Members = []Peer{"a", "b", "a"} },
		"is unknown":            func(c *Config) { c.Options.Recipe = "x" },
	} {
		c := good
		change(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
	noGraph := good
	noGraph.Graph = nil
	if _, err := New(noGraph); err == nil {
		t.Error("a config without a graph was accepted")
	}
}

// disjointUnion returns a graph with the components a and b.
func disjointUnion(a, b *topology.Graph) *topology.Graph {
	g := topology.New(a.N() + b.N())
	for _, e := range a.Edges() {
		if err := g.Add(e.U, e.V, 1); err != nil {
			panic(err)
		}
	}
	for _, e := range b.Edges() {
		if err := g.Add(a.N()+e.U, a.N()+e.V, 1); err != nil {
			panic(err)
		}
	}
	return g
}
