package local

import (
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

// sharingPlan returns a short job whose peers must share their batches, on links with a latency and a limit.
func sharingPlan(t *testing.T, name testnet.RuntimeName, set ...string) *testnet.Plan {
	t.Helper()
	return plan(t, append([]string{
		"runtime=" + string(name), "train.goal=sooner", "train.batches=shared", "train.stop.steps=20",
		"train.stop.time=20s", "peers.groups=[]", "peers.defaults.data=all", "peers.defaults.compute.step=60ms",
		"peers.defaults.link={latency: 1ms, up: 500Mbit/s}",
	}, set...)...)
}

// Processes that end the run themselves share too, although the manifest has a time limit.
func TestAgentsShareBatches(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := sharingPlan(t, name, "expect=[{metric: final_models, at_most: 1}]")
		r, err := runtime.Run(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		if ratio, _ := r.Metric("shared_ratio"); ratio == 0 {
			t.Errorf("no step was shared, because %q", r.NotShared)
		}
		if p.Finishes && r.Final.Models != 1 {
			t.Errorf("%d final models, want 1", r.Final.Models)
		}
	})
}

func TestBuiltInModelsGetTheLinksOfTheManifest(t *testing.T) {
	t.Parallel()
	p := sharingPlan(t, testnet.InProcess)
	d, err := newDeployment(t.Context(), p, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	limit := d.agentConfig(0).Network.UploadLimit
	if limit == 0 || limit != p.Members[0].Link.Up || d.delays == nil {
		t.Errorf("upload limit %v and delays %v, want those of %+v", limit, d.delays, p.Members[0].Link)
	}
	if delay := longestDelay(plan(t, "runtime=inproc")); delay != 0 {
		t.Errorf("a manifest without links has a delay of %v", delay)
	}
}
