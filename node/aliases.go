package node

import (
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node/config"
)

// ConfigVersion is the version of the configuration format.
const ConfigVersion = config.Version

// The configuration and its sections are defined in package config.
type (
	Config     = config.Config     // agent.yaml
	Identity   = config.Identity   // section identity
	Access     = config.Access     // section access
	Network    = config.Network    // section network
	Discovery  = config.Discovery  // section network.discovery
	Topology   = config.Topology   // section topology
	Train      = config.Train      // section train
	Data       = config.Data       // section data
	Worker     = config.Worker     // section worker
	Checkpoint = config.Checkpoint // section checkpoint
	Observe    = config.Observe    // section observe
	Events     = config.Events     // section observe.events
	Testnet    = config.Testnet    // section testnet
)

// DefaultConfig calls [config.Default].
func DefaultConfig() *Config { return config.Default() }

// Load calls [config.Load].
func Load(sources settings.Sources) (*Config, *settings.Document, error) { return config.Load(sources) }
