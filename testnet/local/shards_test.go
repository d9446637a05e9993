package local

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

var sharded = []string{
	"peers.groups=[]", "train.share=shards", "train.shards.count=12", "train.recipe=quorum",
	"schedule=[{at: 500ms, do: kill, peers: 2}]",
}

// completePass ends the last "pass" event of a pass. A peer logs one for each finished shard.
const completePass = `"done":12,"of":12`

// Real peers lease shards without a coordinator. Passes complete although one peer dies, and the last checkpoint
// records the progress.
func TestShards(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := stagedPlan(t, name, sharded...)
		killed := stage{what: "the kill", met: func(m testnet.Moment) bool { return m.At > 0.5 }}
		passes := func() int {
			log, _ := os.ReadFile(eventsOf(p, "0")) // the check below reports an error
			return strings.Count(string(log), completePass)
		}
		atKill := sync.OnceValue(passes)
		twoMore := stage{what: "two passes after the kill", met: func(testnet.Moment) bool { return atKill()+2 <= passes() }}
		r := runStages(t, runtime, p, killed, twoMore)
		log, err := os.ReadFile(filepath.Join(p.Dir, "peers/0/events.jsonl"))
		if err != nil {
			t.Fatal(err)
		}
		for _, kind := range []string{`"shard.take"`, `"shard.done"`, `"pass"`} {
			if !strings.Contains(string(log), kind) {
				t.Errorf("the log of a peer has no %s", kind)
			}
		}
		var ledger struct{ Shards, Passes uint64 }
		text, err := os.ReadFile(lastCheckpoint(t, filepath.Join(p.Dir, "peers/0/checkpoints"), "ledger.json"))
		if err == nil {
			err = json.Unmarshal(text, &ledger)
		}
		if err != nil || ledger.Shards != 12 || r.Passes == 0 || ledger.Passes+1 < r.Passes { // another peer may know of more
			t.Errorf("%d passes are complete, and the ledger says\n%s\n%v", r.Passes, text, err)
		}
	})
}

// lastCheckpoint returns a file of the newest checkpoint.
func lastCheckpoint(t *testing.T, dir, file string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "ckpt-*"))
	if len(found) == 0 || err != nil {
		t.Fatalf("%s has no checkpoint (%v)", dir, err)
	}
	return filepath.Join(found[len(found)-1], file)
}
