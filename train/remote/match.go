package remote

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
)

// match returns the first difference between the model of the run and that of an attach message, or "". A frozen
// tensor may be declared on one side and hashed on the other. It gives inferred tensors the policies of the run.
func (l *Listener) match(m *Message, want []tensor.Spec, id tensor.Identity) string {
	for _, key := range slices.Sorted(maps.Keys(id.Settings)) {
		if value, ok := m.Settings[key]; ok && value != id.Settings[key] {
			return fmt.Sprintf("%s is %s in the run and %s in the trainer", key, id.Settings[key], value)
		}
	}
	overridden := m.adoptPolicies(want)
	ours, theirs := hashesOf(id.Undeclared(want)), hashesOf(m.Undeclared(m.Tensors))
	for _, name := range m.Ignored {
		theirs[name] = ""
	}
	diff := cmp.Or(
		tensor.Diff(without(want, theirs), without(m.Tensors, ours), "in the run", "in the trainer"),
		m.diffBase(want, id, theirs))
	if diff == "" && overridden != "" {
		l.config.Say("trainer    %s", overridden)
	}
	return diff
}

// adoptPolicies overrides inferred policies, which depend on the client's version and on the values of a tensor. It
// returns a notice about the first change.
func (m *Message) adoptPolicies(want []tensor.Spec) (notice string) {
	inRun, declared := tensor.Positions(want), tensor.Positions(m.Tensors)
	for _, name := range m.Inferred {
		i, known := inRun[name]
		j, ok := declared[name]
		if !known || !ok {
			continue
		}
		if run, t := want[i], &m.Tensors[j]; run.Shared() != t.Shared() && run.Type.Float() && t.Type.Float() {
			notice = cmp.Or(notice, fmt.Sprintf("%q has the policy %s in this run; a new run would give it %s",
				name, cmp.Or(run.Policy, tensor.Average), t.Policy))
			t.Policy = run.Policy
		}
	}
	return notice
}

// diffBase compares the hashes of the run with those of the tensors that the trainer omits.
func (m *Message) diffBase(want []tensor.Spec, id tensor.Identity, omitted map[string]string) string {
	hashes, held, declared := hashesOf(id.Base), tensor.Positions(want), tensor.Positions(m.Tensors)
	for _, t := range m.Undeclared(m.Tensors) {
		_, isHeld := held[t.Name]
		switch hash, ok := hashes[t.Name]; {
		case !ok && !isHeld:
			return fmt.Sprintf("%q of the frozen base is missing in the run", t.Name)
		case ok && hash != t.Hash:
			return fmt.Sprintf("%q of the frozen base has other values (another model, revision or quantisation, "+
				"or a random layer without a seed)", t.Name)
		}
	}
	for _, t := range id.Base {
		_, isDeclared := declared[t.Name]
		if _, ok := omitted[t.Name]; !ok && !isDeclared {
			return fmt.Sprintf("%q of the frozen base is missing in the trainer", t.Name)
		}
	}
	return ""
}

func hashesOf(base []tensor.Hashed) map[string]string {
	hashes := make(map[string]string, len(base))
	for _, t := range base {
		hashes[t.Name] = t.Hash
	}
	return hashes
}

// without returns specs without the named tensors, unless they are averaged.
func without(specs []tensor.Spec, names map[string]string) []tensor.Spec {
	return slices.DeleteFunc(slices.Clone(specs), func(s tensor.Spec) bool {
		_, named := names[s.Name]
		return named && !s.Shared()
	})
}

// Identity returns the base and the settings that the trainer declared.
func (t *Trainer) Identity() tensor.Identity { return t.hello.Identity }
