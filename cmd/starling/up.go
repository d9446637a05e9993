package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/testnet/local"
)

// dedicated are the flags of up that stand for a key of the configuration.
var dedicated = []struct {
	flag, path string
	add        func(flags *pflag.FlagSet, name string)
}{
	{"run", "run", word("name of the run")},
	{"name", "name", word("name of this peer, for people")},
	{"listen", "network.listen", words("addresses to listen on")},
	{"announce", "network.announce", words("addresses to tell others")},
	{"peer", "network.peers", words("addresses of peers: host:port or multiaddrs")},
	{"recipe", "train.recipe", word("how peers wait and mix")},
	{"http", "observe.http", word("host:port of metrics and health")},
}

func word(usage string) func(*pflag.FlagSet, string) {
	return func(flags *pflag.FlagSet, name string) { flags.String(name, "", usage) }
}

// words is a flag that may be given several times, or with commas; its text is a list in brackets.
func words(usage string) func(*pflag.FlagSet, string) {
	return func(flags *pflag.FlagSet, name string) { flags.StringSlice(name, nil, usage) }
}

// up are the flags of `starling up`.
type up struct {
	inputs
	asJSON  *bool
	log     string
	fresh   bool
	require time.Duration
	script  []string // the command of exec

	unrecorded atomic.Pointer[string] // the HTTP address, if the agent could not record it
}

// newUp returns `starling up`.
func newUp() *cobra.Command {
	u := &up{}
	cmd := &cobra.Command{
		Use: "up", Short: "run this machine's peer until it is stopped", Args: arguments(0, 0),
		Long: "Runs one peer: it listens, finds its neighbours, trains, and resumes from its\n" +
			"last checkpoint. It starts alone if nobody answers. Without -f it reads\n" +
			"agent.yaml. It trains until train.stop there, or Ctrl-C, which says goodbye and\n" +
			"saves a checkpoint; a second one ends it at once.",
		Example: "  starling up -f agent.yaml\n  starling up --recipe quorum --set train.lr=0.05",
	}
	u.flags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return u.run(cmd) }
	return cmd
}

// flags adds the flags of everything that runs a peer.
func (u *up) flags(cmd *cobra.Command) {
	u.add(cmd)
	for _, d := range dedicated {
		d.add(cmd.Flags(), d.flag)
	}
	cmd.Flags().BoolVar(&u.fresh, "fresh", false, "put earlier checkpoints aside")
	cmd.Flags().StringVar(&u.log, "log-level", "warn", "debug, info, warn or error")
	cmd.Flags().DurationVar(&u.require, "require-peers", 0, "give up with exit code 3 if no peer is reached in this time")
	completes(cmd, "recipe", settings.Recipe("").Choices())
	completes(cmd, "log-level", []string{"debug", "info", "warn", "error"})
	u.asJSON = addJSON(cmd)
}

// overrides are the dedicated flags that were given.
func overrides(flags *pflag.FlagSet) []settings.Override {
	var given []settings.Override
	for _, d := range dedicated {
		if f := flags.Lookup(d.flag); f.Changed {
			given = append(given, settings.Override{Origin: "--" + d.flag, Path: d.path, Value: f.Value.String()})
		}
	}
	return given
}

func (u *up) run(cmd *cobra.Command) error {
	config, document, err := u.loadAgent(hint.Command("agent", "init")+" writes one, or name a file with -f",
		overrides(cmd.Flags())...)
	if err != nil {
		return err
	}
	printWarnings(cmd, document)
	joins := u.script != nil && config.Worker.Kind == "attach"
	if u.script != nil {
		config.Worker.Kind, config.Worker.Command = "exec", u.script
	}
	log, err := newLogger(cmd.ErrOrStderr(), u.log)
	if err != nil {
		return err
	}
	paceGC()
	info := build.Read()
	say := func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) }
	n, err := node.Open(config, node.Options{
		Version: info.Version, Revision: info.Revision, ConfigHash: document.Hash(), Log: log, Say: say,
		Adversary: adversaries(config), Fresh: u.fresh, Cancel: cmd.Context().Done(),
		Command: u.commands(cmd.Flags()),
		InPlace: config.Testnet == nil, // a testnet reads the estimates of its peers
	})
	if joins && node.AgentRuns(err) {
		return coded(node.RunScript(cmd.Context(), config, say))
	}
	if err != nil {
		return coded(err)
	}
	defer u.recordAddress(config, n, say)()
	return u.train(cmd, n)
}

// commands returns the function that formats commands for this agent. Only those that start it again repeat the
// dedicated flags: the others ask the running agent or read its checkpoints.
func (u *up) commands(flags *pflag.FlagSet) func(...string) string {
	again := inputs{files: u.files, set: slices.Clone(u.set)}
	for _, o := range overrides(flags) {
		again.set = append(again.set, o.Path+"="+o.Value)
	}
	return func(subcommand ...string) string {
		switch subcommand[0] {
		case "up", "exec":
			return again.command(subcommand...)
		case "status", "doctor", "invite":
			if addr := u.unrecorded.Load(); addr != nil {
				return u.commandWithFiles(subcommand[0], *addr) // the files name the password
			}
		}
		return u.command(subcommand...)
	}
}

// adversaries lets a peer of a testnet lie when it is told to.
func adversaries(c *node.Config) func(string, consensus.Peer, uint64) (node.Adversary, error) {
	if c.Testnet == nil || !c.Testnet.Control {
		return nil
	}
	return local.Adversary
}

// train runs the node to its end.
func (u *up) train(cmd *cobra.Command, n *node.Node) error {
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	if u.require > 0 {
		go requirePeers(ctx, n, u.require, cancel)
	}
	result, err := n.Run(ctx)
	if lonely := context.Cause(ctx); errors.Is(lonely, errNoPeer) {
		return exit{exitNoPeer, fmt.Errorf("%w within %s", errNoPeer, u.require)}
	}
	if *u.asJSON {
		if err := printJSON(cmd.OutOrStdout(), ended(result)); err != nil {
			return err
		}
	}
	return coded(err)
}

// ended is what up prints as JSON. Without a score the figures are left out.
func ended(r node.Result) any {
	out := struct {
		V        int      `json:"v"`
		Reason   string   `json:"reason"`
		Round    uint64   `json:"round"`
		Steps    uint64   `json:"steps"`
		Loss     *float64 `json:"loss,omitempty"`
		Accuracy *float64 `json:"accuracy,omitempty"`
		RMSE     *float64 `json:"rmse,omitempty"`
	}{V: 1, Reason: r.Reason, Round: r.Round, Steps: r.Steps}
	if s := r.Score; s != nil {
		out.Loss = finite(s.Loss)
		if s.Recall != nil {
			out.Accuracy = &s.Accuracy
		} else {
			out.RMSE = finite(s.RMSE)
		}
	}
	return out
}

var errNoPeer = errors.New("no peer reached")

// requirePeers ends the context unless a neighbour is there before the time is up.
func requirePeers(ctx context.Context, n *node.Node, within time.Duration, cancel context.CancelCauseFunc) {
	deadline := time.After(within)
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-deadline:
			cancel(errNoPeer)
			return
		case <-look.C:
			for _, p := range n.State().Peers {
				if p.Neighbour {
					return
				}
			}
		}
	}
}

// coded gives the errors of a node their exit codes.
func coded(err error) error {
	var file *fs.PathError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, node.ErrData), errors.Is(err, node.ErrConfig), errors.Is(err, checkpoint.ErrForeign):
		return exit{exitUsage, err}
	case errors.Is(err, node.ErrStorage):
		return exit{exitStorage, err}
	case errors.Is(err, node.ErrDiverged), errors.Is(err, node.ErrTrainer):
		return exit{exitWorker, err} // also if its file cannot be run
	case errors.As(err, &file):
		return exit{exitStorage, err}
	default:
		return err
	}
}
