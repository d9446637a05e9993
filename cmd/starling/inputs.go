package main

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
)

// inputs holds the flags that select configuration files and override their values.
type inputs struct {
	files []string
	set   []string
	deny  bool
}

// add adds the flags to a command.
func (in *inputs) add(cmd *cobra.Command) {
	in.addFile(cmd)
	in.addSet(cmd)
}

func (in *inputs) addFile(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&in.files, "file", "f", nil,
		"configuration file; later files override earlier ones, - is standard input")
}

func (in *inputs) addSet(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&in.set, "set", nil, "set a value, as in --set train.lr=0.1")
	cmd.Flags().BoolVar(&in.deny, "deny-warnings", false, "treat warnings as errors")
}

// completeFlag registers shell completion for a flag that the command already has.
func completeFlag(cmd *cobra.Command, flag string, words []string) {
	complete := cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err) // there is no such flag
	}
}

// reserved lists the environment variables that begin with STARLING_ but are not configuration keys.
var reserved = []string{
	"STARLING_SOCKET", "STARLING_BOARD", node.RunKeyVariable, startVariable, joinVariable,
	host.SlowVariable, host.AttachVariable, host.CopyVariable,
	host.RecordsVariable, host.SeedVariable, host.LossVariable, host.VerifyVariable, host.GPUVariable,
	host.WeightLimitVariable, host.LayerCacheVariable, host.HostPeersVariable, sequence.Variable,
}

// read reads the configuration files.
func (in *inputs) read() ([]settings.File, error) {
	files, err := settings.Open(in.files...)
	if err != nil {
		return nil, exit{exitcode.Usage, err}
	}
	return files, nil
}

// sources returns the files together with the environment and the --set values. Manifests ignore the environment, so
// that a variable meant for an agent is not reported as an unknown key.
func (in *inputs) sources(kind string, files []settings.File) settings.Sources {
	environ := os.Environ()
	if kind == kindTestnet {
		environ = slices.DeleteFunc(environ, func(pair string) bool { return strings.HasPrefix(pair, "STARLING_") })
	}
	return settings.Sources{
		Files: files, Environ: environ, Reserved: reserved, Set: in.set, DenyWarnings: in.deny,
	}
}

// given returns the value of the last --set for a key, or "".
func (in *inputs) given(key string) string {
	for _, pair := range slices.Backward(in.set) {
		if value, ok := strings.CutPrefix(pair, key+"="); ok {
			return value
		}
	}
	return ""
}

// command returns the command line that runs a subcommand with the same files and settings.
func (in *inputs) command(subcommand ...string) string {
	if len(in.set) == 0 && slices.Equal(in.files, []string{"agent.yaml"}) {
		return hint.Command(subcommand...)
	}
	return in.commandWithFiles(subcommand...)
}

// commandWithFiles is like command, for subcommands that do not read agent.yaml by default.
func (in *inputs) commandWithFiles(subcommand ...string) string {
	args := slices.Clone(subcommand)
	for _, file := range in.files {
		args = append(args, "-f", file)
	}
	for _, pair := range in.set {
		args = append(args, "--set", pair)
	}
	return hint.Command(args...)
}

// loadAgent loads an agent's configuration from the files, or else from agent.yaml. If there is none, the error ends
// with next.
func (in *inputs) loadAgent(next string, overrides ...settings.Override) (*node.Config, *settings.Document, error) {
	if len(in.files) == 0 {
		in.files = defaultConfig()
	}
	if len(in.files) == 0 {
		return nil, nil, usage("no agent.yaml here: %s", next)
	}
	files, err := in.read()
	if err != nil {
		return nil, nil, err
	}
	sources := in.sources(kindAgent, files)
	sources.Overrides = overrides
	return node.Load(sources)
}

// Kinds of configuration files.
const (
	kindAgent   = "agent"
	kindTestnet = "testnet"
)

// kindOf detects the kind of a configuration from the keys that only one kind has. The majority decides, so that one
// misplaced key does not change the result.
func kindOf(files []settings.File) string {
	votes := 0
	for _, key := range settings.Keys(files) {
		switch key {
		case "peers", "sweep", "schedule", "expect", "runtime", "seeds", "description", "cases", "tune", "output":
			votes++
		case "run", "identity", "access", "network", "worker", "checkpoint", "observe":
			votes--
		}
	}
	if votes > 0 {
		return kindTestnet
	}
	return kindAgent
}
