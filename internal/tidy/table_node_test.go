package tidy

var nodeRules = map[string]importRule{
	"node/checkpoint": {
		may:    []string{"consensus", "vec", "train", "train/tensor", "wire"},
		others: []string{"golang.org/x/sys/windows"},
		why:    "a checkpoint is files; it does not know the network",
	},
	"node/config": {
		may: []string{"gossip", "observe", "wire", "internal/settings"},
		why: "a configuration can be loaded and validated without opening a node",
	},
	"node": {
		may: []string{
			"vec", "topology", "consensus", "train", "train/...", "wire", "gossip", "observe", "node/...",
			"internal/build", "internal/subprocess", "internal/seed", "internal/settings",
		},
		others: []string{
			"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "golang.org/x/",
			"github.com/prometheus/",
		},
		why: "a node is run by a testnet and a command, and knows neither",
	},
}
