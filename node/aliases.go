package node

import (
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// ConfigVersion is the version of the configuration format.
const ConfigVersion = config.Version

// The configuration and its sections are defined in package config.
type (
	// Config is the content of agent.yaml.
	Config = config.Config
	// Identity is the section identity.
	Identity = config.Identity
	// Access is the section access.
	Access = config.Access
	// Network is the section network.
	Network = config.Network
	// Discovery is the section network.discovery.
	Discovery = config.Discovery
	// Topology is the section topology.
	Topology = config.Topology
	// Train is the section train.
	Train = config.Train
	// Data is the section data.
	Data = config.Data
	// Worker is the section worker.
	Worker = config.Worker
	// Checkpoint is the section checkpoint.
	Checkpoint = config.Checkpoint
	// Observe is the section observe.
	Observe = config.Observe
	// Events is the section observe.events.
	Events = config.Events
	// Testnet is the section testnet.
	Testnet = config.Testnet
)

// DefaultConfig calls [config.Default].
func DefaultConfig() *Config { return config.Default() }

// Load calls [config.Load].
func Load(sources settings.Sources) (*Config, *settings.Document, error) { return config.Load(sources) }
