package tidy

var testnetRules = map[string]importRule{
	"testnet": {
		may: []string{
			"consensus", "topology", "train", "train/...", "wire", "vec", "observe", "testnet/sim",
			"testnet/attack", "internal/build", "internal/seed", "internal/settings",
		},
		others: []string{"github.com/goccy/go-yaml"},
		why:    "a simulation must run without sockets: what needs a node or libp2p belongs in testnet/local",
	},
	"testnet/attack": {
		may: []string{"consensus", "vec", "train/draw", "train/data", "internal/seed"},
		why: "an adversary is a function of what a peer hears and does, so that it lies in every runtime alike",
	},
	"testnet/eventlog": {
		why: "logs are read by their format, which is what outlives the program that wrote them",
	},
	"testnet/report": {
		may:    []string{"testnet", "testnet/eventlog", "topology", "observe", "internal/seed"},
		others: []string{"gonum.org/v1/plot"},
		why:    "a report is made of the files that runs left, by whatever version, and starts nothing",
	},
	"testnet/sim": {
		may: []string{"consensus", "topology", "train", "wire", "vec", "observe", "internal/seed"},
		why: "a simulation must run without sockets, and the one with 5,000 peers is the code that ships",
	},
	"testnet/storm": {
		may: []string{
			"testnet", "testnet/attack", "testnet/sim", "consensus", "topology", "train", "vec", "internal/seed",
			"internal/settings",
		},
		why: "thousands of networks are tried in the time that one with sockets takes",
	},
	"testnet/local": {
		may: []string{
			"testnet", "testnet/attack", "node", "node/checkpoint", "gossip", "consensus", "topology", "train",
			"train/...", "vec", "wire", "observe", "internal/build", "internal/seed", "internal/settings",
			"internal/subprocess",
		},
		others: []string{"go.uber.org/zap", "golang.org/x/", "github.com/libp2p/", "github.com/multiformats/"},
		why:    "a local network runs nodes; only commands run it",
	},
	"testnet/estimate": {
		may: []string{
			"testnet", "consensus", "topology", "testnet/sim", "train", "train/pace", "train/task", "wire", "vec",
			"internal/settings",
		},
		others: []string{"golang.org/x/sync/"},
		why:    "an estimate is a simulation without training; sockets would make it slow and nondeterministic",
	},
	"testnet/demo": {
		may:    []string{"testnet", "consensus", "internal/settings"},
		others: []string{"golang.org/x/sync/"},
		why:    "a demo is a few plans and what their results say; whoever runs it brings the runtime",
	},
}
