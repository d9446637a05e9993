package storm

import (
	"context"
	"reflect"
	"slices"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

// Shrink minimises a failing manifest. It removes faults, options, slow groups, link settings and peers as long as the
// rule is still violated, with one run per attempt.
func Shrink(m *testnet.Manifest, rule string) *testnet.Manifest {
	smallest, _ := ShrinkContext(context.Background(), m, rule) // only cancellation is an error
	return smallest
}

// ShrinkContext is like [Shrink]. If ctx is cancelled, it returns the smallest manifest so far and the context's error.
func ShrinkContext(ctx context.Context, m *testnet.Manifest, rule string) (*testnet.Manifest, error) {
	for {
		candidates := simplifications(m)
		smaller := slices.IndexFunc(candidates, func(try *testnet.Manifest) bool { return violates(ctx, try, rule) })
		if smaller < 0 || ctx.Err() != nil {
			return m, ctx.Err()
		}
		m = candidates[smaller]
	}
}

// violates reports whether a manifest is valid and its run violates the rule.
func violates(ctx context.Context, m *testnet.Manifest, rule string) bool {
	plan, err := Load(m)
	if err != nil {
		return false
	}
	report, err := runPlan(ctx, plan, nil)
	return err == nil && slices.ContainsFunc(report.Findings, func(f Finding) bool { return f.Rule == rule })
}

// simplifications returns the manifests that are one step simpler than m.
func simplifications(m *testnet.Manifest) []*testnet.Manifest {
	var all []*testnet.Manifest
	try := func(change func(m *testnet.Manifest)) {
		less := *m
		change(&less)
		if !reflect.DeepEqual(&less, m) {
			all = append(all, &less)
		}
	}
	for i := range m.Schedule {
		try(func(m *testnet.Manifest) { m.Schedule = slices.Delete(slices.Clone(m.Schedule), i, i+1) })
	}
	for i := range m.Peers.Groups {
		try(func(m *testnet.Manifest) { m.Peers.Groups = slices.Delete(slices.Clone(m.Peers.Groups), i, i+1) })
	}
	for _, count := range []int{2, m.Peers.Count / 2, m.Peers.Count - 1} {
		try(func(m *testnet.Manifest) { m.Peers.Count = min(m.Peers.Count, max(count, 1)) })
	}
	usual := testnet.DefaultManifest()
	try(func(m *testnet.Manifest) { m.Peers.Defaults.Link = usual.Peers.Defaults.Link })
	try(func(m *testnet.Manifest) {
		m.Peers.Defaults.Compute = settings.Compute{Step: m.Peers.Defaults.Compute.Step}
	})
	kept := []string{"Task", "Recipe", "LR", "Stop"}
	for i, field := range reflect.VisibleFields(reflect.TypeFor[settings.Train]()) {
		if !slices.Contains(kept, field.Name) {
			try(func(m *testnet.Manifest) {
				reflect.ValueOf(&m.Train).Elem().Field(i).Set(reflect.ValueOf(usual.Train).Field(i))
			})
		}
	}
	return all
}
