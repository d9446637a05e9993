// Package settings decodes layered configuration, from YAML files, the environment and the command line, into a
// struct. It records the origin of every value and reports all problems at once, each with a position and a hint.
// Start at [Load].
//
// It also defines the units and sections that agent configurations (package node/config) and testnet manifests
// (package testnet) share, so that other modules can load and build both. See docs/LIBRARY.md for examples and
// docs/reference/CONFIGURATION.md for the keys.
package settings
