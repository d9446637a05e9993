// Package settings decodes layered configuration, from YAML files, the environment and the command line, into a
// struct. It records the origin of every value and reports all problems at once, each with a position and a hint.
// Start at [Load].
//
// It also defines the units and sections that agent configurations and testnet manifests share. The public package
// settings has an alias for every type.
package settings
