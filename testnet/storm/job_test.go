package storm

import (
	"flag"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

var tracedJob = flag.Uint64("job", 0, "print the settings and events of the job with this seed")

func TestJobsEndWithOneGoodModel(t *testing.T) {
	if *tracedJob > 0 {
		t.Log(drawJob(*tracedJob))
		o, err := jobTrial(drawJob)(t.Context(), *tracedJob, logEvents(t))
		t.Fatal(o.Findings, err)
	}
	err := Jobs(t.Context(), 1, testkit.Scale[uint64](10, 60), func(o Outcome) {
		for _, f := range o.Findings {
			t.Errorf("seed %d, %s with %d peers: %s", o.Seed, o.Recipe, o.Peers, f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestJobsThatHaveFailed(t *testing.T) {
	testkit.Study(t)
	for root, cause := range map[uint64]string{
		115:  "the moving average of a hung peer entered the final average",
		178:  "a late answer added progress twice",
		372:  "a peer that had met a finished one waited for train.min_peers",
		462:  "the low weight of a small portion passed for skew",
		1318: "a peer that hung just after it had linked kept its weight",
		768:  "a slow peer fetched one of two lagging fragments before its neighbour left",
		1441: "repeated asks to a hung peer kept the fragments from all others",
		3008: "the old loss of a much slower peer passed for skew",
		3615: "the loss of a replaced model passed for skew",
		3662: "a restarted peer that had never mixed waited for train.min_peers",
		4455: "one slow send remained the mean of a link that takes no time",
		4720: "the fastest peer kept its gain until its neighbours lagged",
		4905: "lagging neighbours counted for the gain",
		5021: "a donor stopped with requests of a joining peer open",
		5417: "one coarse exchange gave a lagging fragment its neighbour's position",
		5538: "a pause of the sender passed for a slow link",
		5646: "a loss from before a restart passed for skew",
		7386: "a lagging fragment took coarse values",
		8195: "losses from before the shared steps passed for skew",
		9184: "a slow peer that was cut off enlarged its update",
		9359: "neighbours behind a partition counted for the gain",
		9746: "a peer with long blocks fell back by half a run, and its neighbour mixed that model again and again",
		9771: "a short measurement of skew gave the strongest anchor",

		2068:  "a spare peer kept the rounding error of its enlarged update",
		3927:  "the last shared steps of two slow peers did not count as progress",
		9130:  "the noisy loss of a spare portion passed for skew, under trickle",
		11209: "a shared step that diverged fell back on the old model of a slow peer",
		20411: "a peer kept asking for the model of a neighbour that hung",
	} {
		o, err := TryJob(root)
		if err != nil || len(o.Findings) > 0 {
			t.Errorf("seed %d, in which %s: %v, %v", root, cause, o.Findings, err)
		}
	}
}

// A peer returns from a hang just as the others begin to share steps again. Its first shared step copies their model.
// Few lengths of the hang meet that moment, and they change with the timing of shared steps, so a study tries many.
func TestAPeerThatCopiesAModelAfterAHangKeepsIt(t *testing.T) {
	testkit.Numerical(t)
	const root, millisecond = 1952885, consensus.Second / 1000
	for ms := testkit.Scale(6080, 5000); ms <= testkit.Scale(6240, 7000); ms += 20 {
		j, err := drawJob(root)
		if err != nil || len(j.faults) != 2 || j.faults[1].kind != faultHang {
			t.Fatalf("job %v: %v", j, err)
		}
		j.faults[1].length = consensus.Duration(ms) * millisecond
		o, err := runJob(t.Context(), j, nil)
		if err != nil || len(o.Findings) > 0 {
			t.Errorf("a hang of %d ms: %v, %v", ms, o.Findings, err)
		}
	}
}
