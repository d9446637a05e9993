// Package config defines, loads and validates the configuration of an agent, agent.yaml. Start at [Config].
//
// The comments on its fields are also the descriptions in the JSON schema and the configuration reference.
package config

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-ml/starling/settings"
)

// Version is the version of the configuration format.
const Version = 1

// Config is the configuration of an agent, agent.yaml.
type Config struct {
	// Version is the version of the file format. It must be 1.
	Version int `yaml:"version" jsonschema:"required"`
	// Run is the name of the training run. It must be the same on every peer.
	Run string `yaml:"run" jsonschema:"required"`
	// Name labels this peer in logs and status output; it is not used for authentication. The default is the host
	// name.
	Name     string   `yaml:"name,omitempty"`
	Identity Identity `yaml:"identity,omitempty"`
	Access   Access   `yaml:"access,omitempty"`
	Network  Network  `yaml:"network,omitempty"`
	Topology Topology `yaml:"topology,omitempty"`
	// Train configures the model, the optimizer and the recipe. Peers with a different model or recipe reject each
	// other.
	Train Train `yaml:"train,omitempty"`
	// Data selects this peer's part of the data set. By default the peer trains on all of it.
	Data       Data       `yaml:"data,omitempty"`
	Worker     Worker     `yaml:"worker,omitempty"`
	Checkpoint Checkpoint `yaml:"checkpoint,omitempty"`
	Observe    Observe    `yaml:"observe,omitempty"`
	Testnet    *Testnet   `yaml:"testnet,omitempty"`
}

// Identity configures the private key from which the peer ID is derived.
type Identity struct {
	// KeyFile is the path of the peer's Ed25519 key, which only its owner may read. It is created on first start.
	KeyFile settings.Path `yaml:"key_file,omitempty"`
}

// Access restricts which peers may join. By default any peer with the same run name and model may.
type Access struct {
	// KeyFile is the path of the shared key of a private run. The variable STARLING_RUN_KEY may hold the key instead.
	// A peer without the key is rejected before it learns anything about the run.
	KeyFile settings.Path `yaml:"key_file,omitempty"`
	// Allow lists the IDs of the peers that may join. If it is empty, any peer may.
	Allow []string `yaml:"allow,omitempty"`
}

// Network configures addresses, discovery, failure detection and bandwidth.
type Network struct {
	// Listen lists the multiaddrs to listen on. A machine without IPv6 skips /ip6/::.
	Listen []string `yaml:"listen,omitempty"`
	// Announce lists the multiaddrs to advertise in place of the listen addresses, for a peer behind a forwarded port.
	Announce []string `yaml:"announce,omitempty"`
	// Peers lists the bootstrap peers as host, host:port or multiaddrs. One reachable peer is enough. With /p2p/ID at
	// the end of a multiaddr, only that peer is accepted there.
	Peers     []string  `yaml:"peers,omitempty"`
	Discovery Discovery `yaml:"discovery,omitempty"`
	// AddressBook is the file in which the agent remembers members, to rejoin through any of them. The default is
	// identity.key_file with the extension .peers.
	AddressBook settings.Path `yaml:"address_book,omitempty"`
	// Relay lets members that cannot connect to each other do so through this peer. Their traffic stays encrypted.
	Relay bool `yaml:"relay,omitempty"`
	// RelayLimit caps the total rate of relayed traffic. The minimum is 800kbit; 0 means the value of upload_limit.
	RelayLimit settings.Rate `yaml:"relay_limit,omitempty"`
	// DeadAfter is how long a neighbour may be silent before it is considered failed; at least 100ms. Heartbeats do
	// not wait for training, so slow peers are not affected. Too low a value drops neighbours on busy machines; too
	// high a value lets a failed peer stall recipes that wait for all neighbours.
	DeadAfter settings.Duration `yaml:"dead_after,omitempty"`
	// UploadLimit caps the rate at which models are sent. Busy links share it equally, and heartbeats are exempt.
	// The minimum is 800kbit; 0 means no limit.
	UploadLimit settings.Rate `yaml:"upload_limit,omitempty"`
	// DownloadLimit caps the rate at which models are received, in the same way as upload_limit.
	DownloadLimit settings.Rate `yaml:"download_limit,omitempty"`
	// Upload is another name for upload_limit. If both are set, upload applies.
	Upload settings.Rate `yaml:"upload,omitempty"`
}

// Discovery configures how peers are found without a bootstrap address.
type Discovery struct {
	// MDNS enables discovery of the run's peers on the local network by multicast DNS.
	MDNS bool `yaml:"mdns,omitempty"`
}

// Topology configures the communication graph over the members of the run.
type Topology struct {
	settings.Topology `yaml:",inline"`
	// Members lists the peer ID at each vertex of the graph, and is required for the graphs edges and file. By default
	// the graph is rebuilt over the sorted IDs of the live members whenever they change.
	Members []string `yaml:"members,omitempty"`
	// Slow lists the IDs of members that are known to be slow, which tree-based recipes place at the leaves. It
	// requires members and must be the same on every peer.
	Slow []string `yaml:"slow,omitempty"`
	// ForgetAfter is how long an unresponsive member keeps its place in the graph.
	ForgetAfter settings.Duration `yaml:"forget_after,omitempty"`
}

// Train extends the section that agents share with testnet manifests.
type Train struct {
	settings.Train `yaml:",inline"`
	// Seed determines the initial parameters, the data partitions and the order of batches. It must be the same on
	// every peer.
	Seed uint64 `yaml:"seed,omitempty"`
	// Initial is the path of a safetensors file or checkpoint to start from. Its content must be the same on every
	// peer.
	Initial settings.Path `yaml:"initial,omitempty"`
	// MinPeers holds the first step until this many peers are ready, this one included. Peers with their own
	// tables then compute the schema from all of them. A peer that joins a run in progress does not wait.
	MinPeers int `yaml:"min_peers,omitempty" jsonschema:"minimum=0,maximum=4096"`
	// MinBits is the fewest bits with which peers that share batches may send each value of a gradient; 32 demands
	// exact sums. They use 32, 16, 8 or 4, as their links allow, and the highest setting of any peer applies.
	MinBits int `yaml:"min_bits,omitempty" jsonschema:"minimum=4,maximum=32"`
	// EvalEvery is the interval between evaluations on the held-out samples. 0 evaluates only at the end.
	EvalEvery settings.Duration `yaml:"eval_every,omitempty"`
}

// Data selects a peer's part of a data set that all peers can read.
type Data struct {
	// Index is the position of this peer's entry in partitions, counted from 0.
	Index int `yaml:"index,omitempty" jsonschema:"minimum=0"`
	// Samples is the size of the data set that train.share divides. It is required with train.share unless the model
	// is built in.
	Samples int `yaml:"samples,omitempty" jsonschema:"minimum=0"`
	// Batch is the number of samples per step. It is required whenever samples is.
	Batch int `yaml:"batch,omitempty" jsonschema:"minimum=0"`
	// Partitions has one entry for each peer of the run, and must be the same on every peer. If it is empty, the peer
	// trains on all of its data.
	Partitions []settings.Partition `yaml:"partitions,omitempty"`
}

// Worker configures the trainer that runs the local steps.
type Worker struct {
	// Kind selects the trainer: builtin trains in the agent's process, attach waits for a training script to connect
	// to the socket, and exec starts and supervises the script.
	Kind string `yaml:"kind,omitempty" jsonschema:"enum=builtin,enum=attach,enum=exec"`
	// Command is the training script and its arguments, for kind exec.
	Command []string `yaml:"command,omitempty"`
	// Env holds additional environment variables for the script.
	Env map[string]string `yaml:"env,omitempty"`
	// Restarts is the maximum number of consecutive restarts of a failing script. A start that takes three new steps
	// resets the count; without a total, it must also last a minute. A script that has never completed a step, or trains
	// a plain loop without edits, is not restarted, unless it runs out of memory in its first step and can keep fewer
	// layers.
	Restarts int `yaml:"restarts,omitempty" jsonschema:"minimum=0"`
	// Speakers lists the names of the peers that may speak for the run, in order, for kind exec. The speaker alone
	// publishes results and decides when training ends early. With a list, a script that fails after its training is not
	// restarted. Give all peers the same list.
	Speakers []string `yaml:"speakers,omitempty"`
	Python   Python   `yaml:"python,omitempty"`
	// Socket is the path of the Unix socket that scripts connect to. Each agent needs its own. The default is
	// identity.key_file with the extension .sock.
	Socket settings.Path `yaml:"socket,omitempty"`
	// Memory is the directory for the memory that is shared with a script. The default is /dev/shm.
	Memory settings.Path `yaml:"memory,omitempty"`
	// Timeout is the maximum duration of one step of a script. A script that exceeds it is disconnected and, with kind
	// exec, restarted. 0 means no limit.
	Timeout settings.Duration `yaml:"timeout,omitempty"`
	// Overlap lets a script keep training while the agent waits and mixes. The result of the mix is applied to its
	// parameters a few steps later. It has no effect on a script that trains in place under recipe trickle.
	Overlap bool `yaml:"overlap,omitempty"`
	// Compute stretches local steps to a given duration, for experiments. By default they run at full speed.
	Compute settings.Compute `yaml:"compute,omitempty"`
}

// Python starts a script of kind exec as starling run does. An invitation to such a run sets it. Give all peers the
// same values.
type Python struct {
	// Attach gives the script this program's Python package, and attaches to the trainer of an unedited script.
	Attach bool `yaml:"attach,omitempty"`
	// Loss says how the loss of an unedited loop combines the rows of a batch, like --loss. It requires attach.
	Loss string `yaml:"loss,omitempty" jsonschema:"enum=mean,enum=sum"`
	// Seed seeds the global random generators before the script runs, if attach is set.
	Seed string `yaml:"seed,omitempty"`
	// HashSeed is the script's PYTHONHASHSEED.
	HashSeed string `yaml:"hash_seed,omitempty"`
}

// Values of Worker.Kind.
const (
	KindBuiltin = "builtin"
	KindAttach  = "attach"
	KindExec    = "exec"
)

// Checkpoint configures how a peer saves its state.
type Checkpoint struct {
	// Dir is the directory for checkpoints. An empty value disables them.
	Dir settings.Path `yaml:"dir,omitempty"`
	// Every is the minimum interval between checkpoints. A large model is saved less often if checkpoints would
	// pause training for more than 0.5 % of the time.
	Every settings.Duration `yaml:"every,omitempty"`
	// Keep is the number of recent checkpoints to keep, in addition to the one with the lowest loss. With 1, a damaged
	// checkpoint may leave nothing to resume from.
	Keep int `yaml:"keep,omitempty" jsonschema:"minimum=1,maximum=1000"`
}

// Observe configures the HTTP endpoints and the event log.
type Observe struct {
	// HTTP is the host:port that serves the dashboard, /metrics, /healthz, /readyz and /api/v1/state. An empty value
	// disables the server.
	HTTP string `yaml:"http,omitempty"`
	// PasswordFile is the path of a file with the HTTP password. It is required unless the server listens on loopback.
	PasswordFile settings.Path `yaml:"password_file,omitempty"`
	// Hosts lists the accepted values of the Host header, in addition to localhost and IP addresses.
	Hosts []string `yaml:"hosts,omitempty"`
	// PrivateFigures keeps the figures of mesh.log and the evaluations, except the accuracy, off the dashboards of other
	// members. A peer with its own table keeps its whole score.
	PrivateFigures bool   `yaml:"private_figures,omitempty"`
	Events         Events `yaml:"events,omitempty"`
}

// Events configures the event log.
type Events struct {
	// File is the path of the event log, written as JSON lines. An empty value disables the log.
	File settings.Path `yaml:"file,omitempty"`
	// Level selects the detail: always logs only rare events, window adds one summary a second, and step logs every
	// block and mix.
	Level string `yaml:"level,omitempty" jsonschema:"enum=always,enum=window,enum=step"`
	// Rotate is the size at which the log is rotated.
	Rotate settings.Bytes `yaml:"rotate,omitempty"`
	// Keep is the number of rotated files to keep. 0 keeps all.
	Keep int `yaml:"keep,omitempty" jsonschema:"minimum=0"`
}

// Testnet holds the keys that a testnet sets on the agents it starts.
type Testnet struct {
	// StartAt is the time, in RFC 3339 format, at which all peers start training and the run's time is 0.
	StartAt string `yaml:"start_at,omitempty"`
	// StartFile replaces start_at for a script. The agent creates this file empty when the script has declared its
	// model, and waits until the testnet has replaced it by one that holds the start time.
	StartFile settings.Path `yaml:"start_file,omitempty"`
	// WriteInitial makes the agent write its script's model to train.initial before it creates start_file.
	WriteInitial bool `yaml:"write_initial,omitempty"`
	// Control enables the HTTP routes by which a testnet injects faults into this peer and reads its estimate.
	Control bool `yaml:"control,omitempty"`
}

// Default returns the default configuration.
func Default() *Config {
	train := settings.DefaultTrain()
	return &Config{
		Identity: Identity{KeyFile: "identity.key"},
		Network: Network{
			Listen: []string{
				"/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/udp/4001/quic-v1", "/ip6/::/tcp/4001", "/ip6/::/udp/4001/quic-v1",
			},
			Discovery: Discovery{MDNS: true}, Relay: true, DeadAfter: settings.Duration(5 * time.Second),
		},
		Topology: Topology{
			Topology:    settings.Topology{Graph: "exponential"},
			ForgetAfter: settings.Duration(time.Minute),
		},
		Train:      Train{Train: train, Seed: 1, MinBits: 4, EvalEvery: settings.Duration(5 * time.Second)},
		Worker:     Worker{Kind: KindBuiltin, Restarts: 5},
		Checkpoint: Checkpoint{Dir: "checkpoints", Every: settings.Duration(10 * time.Second), Keep: 3},
		Observe: Observe{
			HTTP:   "127.0.0.1:7777",
			Events: Events{Level: "window", Rotate: 256e6, Keep: 8},
		},
	}
}

// Load reads and validates an agent's configuration. The error lists every problem with its position; warnings are in
// the document.
func Load(sources settings.Sources) (*Config, *settings.Document, error) {
	sources.Version = Version
	c := Default()
	d := settings.Load(c, sources)
	if !d.Has("topology.graph") {
		c.Topology.Graph = "" // the default graph must not hide a file or edges
		c.Topology.Graph = settings.GraphKind(c.Topology.Kind())
	}
	for _, key := range []string{"lr", "lr_schedule", "momentum", "weight_decay"} { // even if it has its default value
		c.Train.Tune = c.Train.Tune && !d.Has("train."+key)
	}
	c.check(d)
	if c.Name == "" {
		c.Name, _ = os.Hostname()
	}
	return c, d, d.Err()
}

// IsSite reports whether the peer trains on a table of its own, and so has to agree on a schema with the others.
func (c *Config) IsSite() bool {
	return c.Worker.Kind == KindBuiltin && c.Train.Spec().IsTable() && c.Testnet == nil && !c.Train.Options().Pooled() &&
		len(c.Data.Partitions) == 0
}

// SocketPath returns the path of the socket that training scripts connect to.
func (c *Config) SocketPath() string {
	if c.Worker.Socket != "" {
		return string(c.Worker.Socket)
	}
	return c.besideKey(".sock")
}

// AddressBookPath returns the path of the address book.
func (c *Config) AddressBookPath() string {
	if c.Network.AddressBook != "" {
		return string(c.Network.AddressBook)
	}
	return c.besideKey(".peers")
}

// besideKey returns the path of the identity key with another extension.
func (c *Config) besideKey(extension string) string {
	key := string(c.Identity.KeyFile)
	if filepath.Ext(key) == extension {
		return key + extension
	}
	return strings.TrimSuffix(key, filepath.Ext(key)) + extension
}
