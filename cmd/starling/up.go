package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/local"
)

// dedicated lists the flags of up that set a configuration key.
var dedicated = []struct {
	flag, path string
	add        func(flags *pflag.FlagSet, name string)
}{
	{"run", "run", stringFlag("name of the run")},
	{"name", "name", stringFlag("display name of this peer")},
	{"listen", "network.listen", listFlag("addresses to listen on")},
	{"announce", "network.announce", listFlag("addresses to announce to other peers")},
	{"peer", "network.peers", listFlag("addresses of peers: host:port or multiaddrs")},
	{"recipe", "train.recipe", stringFlag("how peers wait and mix")},
	{"min-peers", "train.min_peers", countFlag("hold the first step until this many peers are ready")},
	{"http", "observe.http", stringFlag("host:port of the dashboard, metrics and health checks")},
}

func stringFlag(usage string) func(*pflag.FlagSet, string) {
	return func(flags *pflag.FlagSet, name string) { flags.String(name, "", usage) }
}

func countFlag(usage string) func(*pflag.FlagSet, string) {
	return func(flags *pflag.FlagSet, name string) { flags.Int(name, 0, usage) }
}

// listFlag defines a flag that may be repeated or hold a comma-separated list. Its value prints as a YAML list.
func listFlag(usage string) func(*pflag.FlagSet, string) {
	return func(flags *pflag.FlagSet, name string) { flags.StringSlice(name, nil, usage) }
}

// up holds the flags of `starling up`.
type up struct {
	inputs
	asJSON  *bool
	log     string
	fresh   bool
	require time.Duration
	script  []string // the command of exec

	// The agent of starling run sets these.
	beforeScript func()            // see node.Options
	hold         checkpoint.Holder // see node.Options
	gate         *sequence.Gate    // see node.Options
	notify       func(notice.Notice)
	trains       func(position uint64) // called before each block of steps

	// An embedded agent sets these.
	launched      func(*node.Config) error // called before the agent opens, once its ports are reserved
	formatCommand func(...string) string   // replaces commands

	result     node.Result            // of the last node
	unrecorded atomic.Pointer[string] // the HTTP address, if the agent could not record it
	reached    atomic.Bool            // the agent has had a neighbour
}

// newUp returns `starling up`.
func newUp() *cobra.Command {
	u := &up{}
	cmd := &cobra.Command{
		Use: "up", Short: "run this machine's peer until it is stopped", Args: arguments(0, 0),
		Long: "Runs one peer, which resumes from its last checkpoint, finds its neighbours and\n" +
			"trains. It starts alone if no peer answers. Without -f it reads agent.yaml.\n" +
			"Unless that names a script, it trains a built-in model; see starling exec.\n" +
			"It trains until it reaches train.stop. Ctrl-C notifies the neighbours and saves\n" +
			"a checkpoint; a second Ctrl-C exits at once.",
		Example: "  starling up -f agent.yaml\n  starling up --recipe quorum --set train.lr=0.05",
	}
	u.flags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return u.run(cmd) }
	return cmd
}

// flags adds the flags that up, exec and join share.
func (u *up) flags(cmd *cobra.Command) {
	u.add(cmd)
	for _, d := range dedicated {
		d.add(cmd.Flags(), d.flag)
	}
	cmd.Flags().BoolVar(&u.fresh, "fresh", false, "move earlier checkpoints aside and start from scratch")
	cmd.Flags().StringVar(&u.log, "log-level", "warn", "debug, info, warn or error")
	cmd.Flags().DurationVar(&u.require, "require-peers", 0, "exit with code 3 if no peer is reached in this time")
	completeFlag(cmd, "recipe", settings.Recipe("").Choices())
	completeFlag(cmd, "log-level", []string{"debug", "info", "warn", "error"})
	u.asJSON = addJSON(cmd)
}

// overrides returns the values of the dedicated flags that were given.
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
	config, document, err := u.loadAgent(hint.Command("init")+" writes one, or name a file with -f",
		overrides(cmd.Flags())...)
	if err != nil {
		return err
	}
	printWarnings(cmd, document)
	attaches := u.script != nil && config.Worker.Kind == "attach"
	if u.script != nil {
		config.Worker.Kind, config.Worker.Command = "exec", u.script
	}
	if err := checkDeclaredLoss(config); err != nil {
		return err
	}
	if err := preparePython(config); err != nil {
		return err
	}
	out := newAgentOutput(cmd.ErrOrStderr())
	defer out.flush(cmd.Context())
	log, err := newLogger(out, u.log)
	if err != nil {
		return err
	}
	paceGC()
	info := build.Read()
	interrupted := cmd.Context().Done() // from here on, an interrupt lets the agent remove its files
	defer recordLaunch(config)()
	if u.launched != nil {
		if err := u.launched(config); err != nil {
			return err
		}
	}
	say := agentPrinter(out, config)
	if u.notify != nil {
		say = notice.Tap(say, u.notify)
		log = tapLogger(log, u.notify)
		if text := strings.TrimSpace(document.Warnings().String()); text != "" {
			u.notify(notice.Notice{Kind: notice.Advice, Text: text})
		}
	}
	n, err := node.Open(config, node.Options{
		Version: info.Version, Revision: info.Revision, ConfigHash: document.Hash(), Log: log, Say: say,
		Adversary: adversaries(config), Fresh: u.fresh, Cancel: interrupted, PeerTimeout: u.require,
		Command: u.commands(cmd.Flags()), Watch: u.watch, BeforeScript: u.beforeScript, Hold: u.hold,
		Gate:    u.gate,
		InPlace: config.Testnet == nil, // a testnet reads the estimates of its peers
	})
	if attaches && node.AgentRuns(err) {
		return withExitCode(node.RunScript(cmd.Context(), config, say))
	}
	if err != nil {
		return withExitCode(err)
	}
	u.explainTask(config, say)
	defer u.recordAddress(config, n, say)()
	return u.train(cmd, n)
}

// commands returns the function that formats commands for this agent. Only those that start it again repeat the
// dedicated flags: the others ask the running agent or read its checkpoints. If the command line names a script,
// up stands for exec with that script.
func (u *up) commands(flags *pflag.FlagSet) func(...string) string {
	if u.formatCommand != nil {
		return u.formatCommand
	}
	again := inputs{files: u.files, set: slices.Clone(u.set)}
	for _, o := range overrides(flags) {
		again.set = append(again.set, o.Path+"="+o.Value)
	}
	return func(subcommand ...string) string {
		if subcommand[0] == "up" && u.script != nil {
			return hint.WithScript(again.command(slices.Concat([]string{"exec"}, subcommand[1:])...), u.script)
		}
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

// adversaries returns the factory of attacks for a peer that a testnet controls, and nil for any other peer.
func adversaries(c *node.Config) func(string, consensus.Peer, uint64) (node.Adversary, error) {
	if c.Testnet == nil || !c.Testnet.Control {
		return nil
	}
	return local.Adversary
}

// train runs the node until it stops.
func (u *up) train(cmd *cobra.Command, n *node.Node) error {
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	if u.require > 0 {
		go u.requirePeers(ctx, n, cancel)
	}
	resumed := n.Estimate().Steps
	result, err := n.Run(ctx)
	u.result = result
	if cause := context.Cause(ctx); errors.Is(cause, node.ErrNoPeer) {
		return exit{exitcode.NoPeer, fmt.Errorf("%w within %s", node.ErrNoPeer, u.require)}
	}
	if *u.asJSON {
		if err := printJSON(cmd.OutOrStdout(), jsonResult(result)); err != nil {
			return err
		}
	}
	if err == nil && u.require > 0 && !u.reached.Load() && ctx.Err() == nil && result.Steps > resumed {
		return exit{exitcode.NoPeer, fmt.Errorf("%w before the run ended, so this peer trained alone: "+
			"--min-peers 2 holds the first step until another peer is ready", node.ErrNoPeer)}
	}
	return withExitCode(err)
}

// jsonResult returns the output of --json. The figures are omitted if the model was not evaluated.
func jsonResult(r node.Result) any {
	out := struct {
		V        int      `json:"v"`
		Reason   string   `json:"reason"`
		Round    uint64   `json:"round"`
		Steps    uint64   `json:"steps"`
		Left     uint64   `json:"steps_left,omitempty"`
		Loss     *float64 `json:"loss,omitempty"`
		Accuracy *float64 `json:"accuracy,omitempty"`
		RMSE     *float64 `json:"rmse,omitempty"`

		Scores *observe.Scores `json:"scores,omitempty"`
		Role   *node.Role      `json:"role,omitempty"`
	}{V: 1, Reason: r.Reason, Round: r.Round, Steps: r.Steps, Left: r.StepsLeft, Scores: r.Scores, Role: r.Role}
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

// watch is the node's Options.Watch.
func (u *up) watch(_ consensus.Time, effect consensus.Effect, _ consensus.Duration) {
	switch effect := effect.(type) {
	case consensus.Send: // a short run can end between two polls of requirePeers
		u.reached.Store(true)
	case consensus.Train:
		if u.trains != nil {
			u.trains(uint64(effect.Clock.Position))
		}
	}
}

// requirePeers cancels the context unless a neighbour appears in time.
func (u *up) requirePeers(ctx context.Context, n *node.Node, cancel context.CancelCauseFunc) {
	deadline := time.After(u.require)
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-deadline:
			cancel(node.ErrNoPeer)
			return
		case <-ticker.C:
			for _, p := range n.State().Peers {
				if p.Neighbour {
					u.reached.Store(true)
					return
				}
			}
		}
	}
}

// withExitCode attaches an exit code to a node's error.
func withExitCode(err error) error {
	var file *fs.PathError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, node.ErrData), errors.Is(err, node.ErrConfig), errors.Is(err, checkpoint.ErrForeign):
		return exit{exitcode.Usage, err}
	case errors.Is(err, node.ErrNoPeer):
		return exit{exitcode.NoPeer, err}
	case errors.Is(err, node.ErrStorage):
		return exit{exitcode.Storage, err}
	case errors.Is(err, node.ErrDiverged), errors.Is(err, node.ErrTrainer):
		return exit{exitcode.Worker, err} // includes a script that cannot be executed
	case errors.As(err, &file):
		return exit{exitcode.Storage, err}
	default:
		return err
	}
}
