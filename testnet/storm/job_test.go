package storm

import (
	"flag"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

var tracedJob = flag.Uint64("job", 0, "print the settings and events of the job with this seed")

func TestJobsEndWithOneGoodModel(t *testing.T) {
	if *tracedJob > 0 {
		t.Log(drawJob(*tracedJob))
		o, err := runJob(t.Context(), *tracedJob, logEvents(t))
		t.Fatal(o.Findings, err)
	}
	err := Jobs(t.Context(), 1, testkit.Scale[uint64](20, 60), func(o Outcome) {
		for _, f := range o.Findings {
			t.Errorf("seed %d, %s with %d peers: %s", o.Seed, o.Recipe, o.Peers, f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
