package storm

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet/sim"
)

// recovered returns the storm of a seed before its ending.
func recovered(t *testing.T, seed uint64) *run {
	t.Helper()
	plan, err := Load(Draw(seed))
	if err != nil {
		t.Fatal(err)
	}
	r := &run{checker: newChecker(t.Context(), plan, nil)}
	if err := r.build(); err != nil {
		t.Fatal(err)
	}
	r.faultPhase()
	r.recoveryPhase()
	return r
}

func TestASurvivorWithoutAFinalModelIsAFinding(t *testing.T) {
	r := recovered(t, 1)
	for _, name := range r.network.Running() {
		r.network.At(r.network.Now(), func() { r.network.Leave(name) })
	}
	r.endingPhase()
	want := "has ended without a model at " + formatTime(r.network.Now())
	if f := r.findings; len(f) != 1 || !strings.HasSuffix(f[0].Text, want) {
		t.Errorf("the findings are %v", f)
	}
}

func TestTheHashCoversTheFinalModels(t *testing.T) {
	r := recovered(t, 1)
	var models [][]float32
	for _, m := range r.network.Live() {
		models = append(models, m.Params())
	}
	finals := r.endingPhase()
	report, err := Run(r.plan, nil)
	if want := sim.Hash(append(models, finals...)); err != nil || len(finals) == 0 || report.Hash != want {
		t.Errorf("%v; with %d final models the hash is %s, want %s", err, len(finals), report.Hash, want)
	}
}
