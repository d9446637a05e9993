package tidy

var gossipRules = map[string]importRule{
	"gossip": {
		may: []string{
			"consensus", "consensus/protocol", "wire", "gossip/internal/...", "internal/charset", "internal/disk",
			"internal/testhook",
		},
		others: []string{
			"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "golang.org/x/time/rate",
			"golang.org/x/sync/semaphore",
		},
		why: "the network carries messages and does not know what a model is",
	},
	"internal/testhook": {
		others: []string{"github.com/libp2p/"},
		why:    "tests simulate the network of a mesh without a public API for it",
	},
	"internal/test/virtual": {
		may:    []string{"internal/testhook"},
		others: []string{"github.com/libp2p/", "github.com/marcopolo/simnet"},
		why:    "the tests of gossip import it, so it does not know what a mesh is",
	},
	"gossip/internal/transport": {
		may: []string{"consensus", "wire", "internal/seed"},
		others: []string{
			"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "golang.org/x/time/rate",
			"github.com/quic-go/quic-go", "golang.org/x/sys/unix",
		},
		why: "the transport moves packets and does not know who belongs to the run",
	},
	"gossip/internal/identity": {
		may:    []string{"consensus", "wire", "gossip/internal/transport"},
		others: []string{"github.com/libp2p/", "github.com/multiformats/"},
		why:    "admission and membership both use signed records, so records depend on neither",
	},
	"gossip/internal/admission": {
		may: []string{"consensus", "wire", "gossip/internal/transport", "gossip/internal/identity"},
		others: []string{
			"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "golang.org/x/time/rate",
		},
		why: "every protocol passes through admission, which therefore knows none of them",
	},
	"gossip/internal/membership": {
		may: []string{
			"consensus", "wire", "internal/charset", "internal/seed",
			"gossip/internal/transport", "gossip/internal/identity", "gossip/internal/admission",
		},
		others: []string{
			"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "google.golang.org/protobuf/",
		},
		why: "the member list is independent of the neighbour graph and of the model",
	},
	"gossip/internal/reach": {
		may: []string{
			"consensus", "wire", "gossip/internal/transport", "gossip/internal/identity", "gossip/internal/admission",
		},
		others: []string{"github.com/libp2p/", "github.com/multiformats/", "go.uber.org/zap", "golang.org/x/time/rate"},
		why:    "NAT traversal is told who the members are",
	},
	"gossip/internal/transfer": {
		may: []string{
			"consensus/lineage",
			"consensus", "wire", "gossip/internal/transport", "gossip/internal/identity", "gossip/internal/admission",
		},
		others: []string{"github.com/libp2p/"},
		why:    "state transfer is told which peers to ask and what to serve",
	},
}
