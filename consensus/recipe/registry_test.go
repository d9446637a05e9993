package recipe

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
)

// restore returns peer a of a clique in state s, and its rule. Its first neighbours are live and have the given step
// times; one more is not live.
func restore(o Options, s protocol.State, stepTimes ...protocol.Duration) (*engine.Machine, engine.UpdateRule) {
	live := len(stepTimes) + 1
	c := engine.Config{Self: "a", Membership: fixture.Clique(live + 1), Connected: fixture.Names(live)}
	p := Build(Complete(o))
	s.Vectors = map[string][]float32{"estimate": {0}}
	m := engine.Restore(c, p, s)
	for i, step := range stepTimes {
		m.Neighbours()[i].StepTime = step
	}
	return m, p.Rule
}

// Every recipe has a unique name, a full description, and only options that exist.
func TestRecipesAreDocumented(t *testing.T) {
	names := []string{}
	for _, r := range All() {
		names = append(names, r.Name)
		for what, text := range map[string]string{
			"title": r.Title, "wait": r.Wait, "mix": r.Mix, "equation": r.Equation, "source": r.Source,
			"when": r.When, "when not": r.WhenNot,
		} {
			if text == "" {
				t.Errorf("%s has no %s", r.Name, what)
			}
		}
		for _, option := range r.Options {
			if !slices.ContainsFunc(optionTable, func(o Option) bool { return o.Name == option.Name }) {
				t.Errorf("%s lists the unknown option %q", r.Name, option.Name)
			}
			if option.Default == "" || option.Meaning == "" {
				t.Errorf("%s: option %s has no default or meaning", r.Name, option.Name)
			}
		}
		if found, ok := Lookup(r.Name); !ok || found.Title != r.Title {
			t.Errorf("%s is not found by its name", r.Name)
		}
	}
	if _, ok := Lookup("none"); ok {
		t.Error("a recipe that does not exist was found")
	}
	slices.Sort(names)
	if once := slices.Compact(slices.Clone(names)); !slices.Equal(names, once) {
		t.Errorf("a recipe is listed twice: %v", names)
	}
}
