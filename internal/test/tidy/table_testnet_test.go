package tidy

var testnetRules = map[string]importRule{
	"testnet": {
		may: []string{
			"testnet/manifest", "testnet/plan", "testnet/results", "testnet/rundir", "testnet/virtual",
			"consensus", "train", "train/...", "settings",
		},
		why: "a simulation must run without sockets: code that needs a node or libp2p belongs in testnet/local",
	},
	"testnet/internal/naming": {why: "manifests, results and run folders share these string conventions"},
	"testnet/networks":        {why: "it only embeds the shipped manifests"},
	"testnet/results": {
		may: []string{
			"testnet/internal/naming", "testnet/sim", "consensus", "observe", "train", "train/task", "vec",
			"internal/spreadsheet", "internal/batches/summing",
		},
		why: "results are measured and printed the same way for every manifest and runtime",
	},
	"testnet/plan": {
		may: []string{
			"testnet/results", "testnet/sim", "testnet/attack", "consensus", "topology", "observe", "train", "train/...",
			"internal/seed", "settings",
		},
		why: "a runtime needs a plan, but not the manifest that it came from",
	},
	"testnet/manifest": {
		may: []string{
			"testnet/plan", "testnet/results", "testnet/attack", "testnet/internal/naming", "consensus", "topology",
			"observe", "internal/hint", "internal/seed", "settings",
		},
		why: "loading a manifest runs nothing and writes nothing",
	},
	"testnet/rundir": {
		may: []string{
			"testnet/manifest", "testnet/plan", "testnet/results", "testnet/internal/naming", "consensus", "topology",
			"observe", "internal/build", "internal/disk", "internal/hint", "settings", "wire",
		},
		why: "every runtime writes the same folder layout",
	},
	"testnet/live": {
		may: []string{"testnet", "testnet/plan", "observe", "observe/dashboard", "consensus", "train/task"},
		why: "the dashboard follows any runtime through its plan",
	},
	"testnet/virtual": {
		may: []string{
			"testnet/plan", "testnet/results", "testnet/rundir", "testnet/sim", "testnet/attack", "consensus", "wire", "vec",
			"observe", "train", "train/...", "internal/batches/summing",
		},
		why: "a simulation must run without sockets",
	},
	"testnet/attack": {
		may: []string{
			"consensus", "consensus/fragment", "consensus/protocol", "vec", "train/draw", "train/data", "internal/seed",
		},
		why: "an adversary only transforms events and effects, so it behaves the same in every runtime",
	},
	"testnet/eventlog": {
		may: []string{"internal/logname"},
		why: "logs of any version are read by their format alone",
	},
	"testnet/repurpose": {
		may: []string{
			"testnet/report", "node/checkpoint", "gossip", "settings", "train", "train/...", "vec", "internal/seed",
		},
		others: []string{"golang.org/x/sync/", "github.com/libp2p/", "github.com/multiformats/"},
		why:    "the peers of a split only predict, so they need no node and no consensus",
	},
	"testnet/report": {
		may: []string{
			"testnet", "testnet/eventlog", "testnet/results", "testnet/rundir", "topology", "observe",
			"internal/elide", "internal/hint", "internal/seed", "internal/spreadsheet",
		},
		others: []string{"gonum.org/v1/plot"},
		why:    "a report reads the run folders of any version and runs nothing",
	},
	"testnet/sim": {
		may: []string{
			"consensus", "consensus/fragment", "consensus/protocol", "topology", "train", "wire", "vec", "observe",
			"consensus/lifecycle", "consensus/lineage", "internal/seed", "internal/batches/summing",
		},
		why: "a simulation must run without sockets, on the same state machine as a real peer",
	},
	"testnet/storm": {
		may: []string{
			"testnet", "testnet/attack", "testnet/sim", "consensus", "consensus/lifecycle", "topology", "train", "vec",
			"consensus/protocol", "internal/seed", "internal/batches/audit", "settings",
		},
		why: "testing thousands of networks is only feasible in virtual time",
	},
	"testnet/local": {
		may: []string{
			"testnet", "testnet/attack", "node", "node/checkpoint", "gossip", "consensus", "topology", "train",
			"train/...", "vec", "wire", "observe", "internal/build", "internal/seed", "settings",
			"internal/subprocess", "testnet/results", "internal/disk", "internal/environ", "internal/exitcode",
		},
		others: []string{"go.uber.org/zap", "golang.org/x/", "github.com/libp2p/", "github.com/multiformats/"},
		why:    "a local network runs nodes; only commands run it",
	},
	"testnet/estimate": {
		may: []string{
			"testnet", "consensus", "topology", "testnet/sim", "train", "train/pace", "train/task", "wire", "vec",
			"internal/hint", "settings", "consensus/job", "consensus/fragment", "consensus/protocol", "consensus/shard",
			"internal/batches/stepcost", "internal/batches/gradient",
		},
		why: "an estimate is a simulation without training; sockets would make it slow and nondeterministic",
	},
	"testnet/demo": {
		may:    []string{"testnet", "consensus", "settings"},
		others: []string{"golang.org/x/sync/"},
		why:    "a demo builds plans and explains their results; the caller supplies the runtime",
	},
}
