package tidy

var exampleRule = importRule{
	may: []string{
		"consensus", "topology", "train", "settings", "node", "node/config", "testnet/sim", "examples/regression",
	},
	why: "an example uses only what another module can import",
}

var nodeRules = map[string]importRule{
	"deploy":              {why: "it only tests the files for schedulers and monitoring"},
	"examples":            {why: "it only builds and runs the examples"},
	"examples/regression": {why: "a trainer needs no package of Starling"},
	"examples/mesh":       exampleRule,
	"examples/simulated":  exampleRule,
	"examples/topology":   exampleRule,

	"node/checkpoint": {
		may:    []string{"consensus", "vec", "train", "train/tensor", "wire", "internal/disk", "internal/hint"},
		others: []string{"golang.org/x/sys/windows", "golang.org/x/sys/unix"},
		why:    "a checkpoint is files; it does not know the network",
	},
	"node/config": {
		may: []string{"gossip", "observe", "wire", "settings"},
		why: "a configuration can be loaded and validated without opening a node",
	},
	"node/internal/capacity": {may: []string{"internal/disk"}, why: "it only asks the operating system"},
	"node/internal/members": {
		may: []string{"consensus", "gossip", "observe", "topology"},
		why: "the member list depends only on the reports of the mesh",
	},
	"node/internal/model": {
		may: []string{"train", "train/tensor", "vec", "wire"},
		why: "built-in models, Go trainers and scripts share one description",
	},
	"node/internal/script": {
		may: []string{
			"internal/notice", "node/config", "train/remote", "internal/subprocess", "internal/sequence", "internal/layers",
		},
		why: "supervising a process is independent of what it trains",
	},
	"node/internal/sums": {
		may: []string{
			"consensus/protocol", "internal/batches/summing", "internal/batches/gradient", "internal/frame", "internal/floats",
			"internal/batches/audit", "internal/shm", "internal/disk", "vec",
		},
		others: []string{"go.uber.org/zap"},
		why:    "it gets streams and a trainer's connection, and knows neither the mesh nor the model",
	},
	"node/internal/speaker": {
		may: []string{"consensus", "internal/environ"},
		why: "the speaker is chosen by name, and the notes mean nothing to the agent",
	},
	"node/internal/sites": {
		may: []string{"consensus", "gossip", "observe", "train", "train/data", "wire"},
		why: "sites agree on a schema before there is a model or a state machine",
	},
	"node/internal/worker": {
		may: []string{
			"internal/notice",
			"consensus", "vec", "train", "train/...", "node/config", "node/internal/model", "node/internal/script",
			"consensus/fragment", "consensus/protocol", "node/checkpoint", "consensus/retention", "internal/cores",
			"internal/sequence", "internal/batches/summing", "node/internal/sums",
		},
		why: "local training knows neither the mesh nor the state machine that asks for it",
	},
	"node/internal/snapshot": {
		may: []string{
			"consensus", "train/task", "train/tensor", "node/checkpoint", "node/internal/model",
			"node/internal/worker",
		},
		why: "the contents of a checkpoint are defined in one place",
	},
	"node/internal/report": {
		may: []string{
			"internal/notice", "internal/batches/summing", "internal/batches/gradient", "internal/batches/audit",
			"consensus", "gossip", "observe", "train", "train/task", "settings", "node/checkpoint",
			"node/config", "node/internal/members", "node/internal/model", "consensus/lifecycle",
			"node/internal/worker", "wire", "internal/hint", "consensus/job", "consensus/protocol", "internal/layers",
		},
		why: "console output observes a run and cannot change it",
	},
	"node": {
		may: []string{
			"internal/notice", "internal/sequence", "internal/environ", "internal/batches/summing", "internal/floats",
			"internal/batches/gradient",
			"vec", "topology", "consensus", "consensus/lifecycle", "train", "train/...", "wire", "gossip", "observe", "node/...",
			"observe/dashboard", "consensus/protocol", "internal/layers",
			"internal/cores", "internal/disk", "internal/hint", "internal/seed", "settings",
		},
		others: []string{"go.uber.org/zap"},
		why:    "a node is run by a testnet and a command, and knows neither",
	},
}
