package local

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

// Real peers lease shards without a coordinator. Passes complete although one peer dies, and the last checkpoint
// records the progress.
func TestShards(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := plan(t, "runtime="+string(name), "peers.groups=[]", "train.share=shards", "train.shards.count=12",
			"train.recipe=quorum", "train.stop.time=1m", "train.stop.steps=150", "schedule=[{at: 500ms, do: kill, peers: 2}]")
		p.Dir = t.TempDir()
		r, err := runtime.Run(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		if r.Passes < 2 { // of 90 steps each
			t.Errorf("%d passes in %d steps", r.Passes, r.Steps)
		}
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
		if err != nil || ledger.Shards != 12 || ledger.Passes+1 < r.Passes { // another peer may know of more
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
