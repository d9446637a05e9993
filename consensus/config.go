package consensus

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/exchange"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/topology"
)

// Config configures a Machine. Its slices and its graph must not be modified afterwards.
type Config struct {
	Self    Peer
	Epoch   uint64 // fingerprint of Members
	Members []Peer // Members[i] is the peer at vertex i of Graph
	Graph   *topology.Graph
	Params  []float32 // initial estimate, the same at every peer
	Options Options
	// InPlace is the number of parameters of a model that the driver keeps, instead of Params. It needs recipe
	// trickle. Train and Trained then carry no parameters, and the driver runs every Access with a fragment.Store.
	InPlace int
	// Seed is the seed of the run, the same at every peer. Random partners are derived from it.
	Seed uint64
	// Pool is required with ByShards.
	Pool Pool
	// Samples weighs the peers, if [Weigh] has accepted the options. The machine only reads it, and the driver adds a
	// neighbour before its Joined event.
	Samples Samples
	// Connected lists the neighbours that are live from the start. All others need a Joined event.
	Connected []Peer
	// Slow lists members known to be slow, the same at every peer. Recipe dybw makes them leaves of its spanning tree.
	// It affects only speed and may be nil.
	Slow []Peer
	// Roster is that of Members and Slow, if the driver shares one between machines. It may be nil.
	Roster *Roster
	// Join says that the run has already begun. The peer replaces Params by the average of its neighbours' estimates.
	Join bool
	// Founding applies with Join, if no other peer has a model.
	Founding protocol.Founding
	// Held says that the driver holds the first block until the neighbours are linked. A peer that joins from the
	// initial model then does not wait for their estimates too: they may be joining themselves.
	Held bool
	// Blocks is the number of the last block of a machine that this one replaces after Join.
	Blocks uint64
	// Transfer is the time that the snapshot for Join took to arrive. The neighbours' estimates may take as long.
	Transfer Duration
	// SaveEvery is the minimum time between two Save effects; 0: none are emitted.
	SaveEvery Duration
	// MaxAhead bounds the rounds for which one neighbour's messages are buffered; 0: 64.
	MaxAhead int
	// Split calls run on ranges that cover [0, n), possibly in parallel, and waits for them. Mixes and the exchanges
	// of fragments use it. It does not affect their results and may be nil.
	Split func(n int, run func(lo, hi int))
	// SerialCodec saves memory under a codec: a link has one frame in flight, and keeps no older bases. It suits models
	// that take longer to send than a round trip. Neighbours need not agree on it.
	SerialCodec bool
	// Recycle, if set, is called during Step with the Params or the Frame of a received estimate that the machine will
	// not use again. The driver may then overwrite it. It must give each received estimate its own memory and keep no
	// reference to it. Not every estimate is recycled, and none that State or Snapshots has returned.
	Recycle func(Estimate)
}

// Pool describes pooled data: the number of samples, and how many of them a local step uses.
type Pool = shard.Pool

// Samples holds the number of training samples of each peer.
type Samples = protocol.Samples

// resolve validates c and fills in its defaults.
func (c Config) resolve() (Config, error) {
	if c.Roster == nil {
		c.Roster = NewRoster(c.Members, c.Slow)
	}
	options, err := recipe.Resolve(c.Options, nil) // the graph may change, so only the driver checks it
	err = cmp.Or(err, c.validate())
	c.Options = options
	return c, err
}

func (c Config) membership() Rewired {
	return Rewired{Epoch: c.Epoch, Members: c.Members, Graph: c.Graph, Slow: c.Slow, Roster: c.Roster}
}

func (c Config) engine() engine.Config {
	return engine.Config{
		Membership: c.membership(), Self: c.Self, Connected: c.Connected, Params: c.Params, Seed: c.Seed, Pool: c.Pool,
		Join: c.Join, SaveEvery: c.SaveEvery, MaxAhead: c.MaxAhead, Split: c.Split, SerialCodec: c.SerialCodec,
		Recycle: c.Recycle, Held: c.Held, Blocks: c.Blocks, Transfer: c.Transfer, Samples: c.Samples,
	}
}

func (c Config) exchange() exchange.Config {
	o := c.Options
	return exchange.Config{
		Membership: c.membership(), Self: c.Self, Connected: c.Connected, Params: len(c.Params) + c.InPlace,
		Seed: c.Seed, Join: c.Join, SaveEvery: c.SaveEvery, Split: c.Split, Samples: c.Samples, Clocked: o.Clocked,
		Founding:   c.Founding,
		LocalSteps: o.LocalSteps, EqualWeights: o.Weights == Constant, RateCap: o.RateCap, Attackers: o.Attackers,
	}
}

func (c Config) validate() error {
	switch {
	case c.Graph == nil || c.Graph.N() != len(c.Members):
		return fmt.Errorf("peer %q: graph and member list differ in length (%d members): give one vertex per member",
			c.Self, len(c.Members))
	case c.InPlace < 0 || c.InPlace > 0 && (len(c.Params) > 0 || !c.Options.Fragmented()):
		return fmt.Errorf("peer %q: InPlace is %d: give the model's size, recipe trickle and no Params", c.Self, c.InPlace)
	case len(c.Params) == 0 && c.InPlace == 0:
		return fmt.Errorf("peer %q: no initial parameters: give the model's initial vector", c.Self)
	case c.Options.Share == ByShards && (c.Pool.Samples < 1 || c.Pool.Batch < 1):
		return fmt.Errorf("peer %q: cannot make shards of %d samples in batches of %d: set data.samples and data.batch",
			c.Self, c.Pool.Samples, c.Pool.Batch)
	case len(c.Roster.Duplicates()) > 0:
		return fmt.Errorf("member %q is listed twice: give every peer its own name", c.Roster.Duplicates()[0])
	}
	return nil
}
