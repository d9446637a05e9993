package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/observe"
)

// invite holds the flags of `starling invite`, and what it has loaded.
type invite struct {
	inputs
	valid     string
	addresses []string

	config *node.Config
	key    gossip.RunKey
	agent  *launchRecord // nil unless the agent of this configuration runs here
	notes  []string      // for standard error
}

// newInvite returns `starling invite`.
func newInvite() *cobra.Command {
	in := &invite{}
	cmd := &cobra.Command{
		Use: "invite [HOST:PORT]", Short: "print a line with which another machine joins this run", Args: arguments(0, 1),
		Long: "Prints a starling join command that holds the run's name, its key, addresses of\n" +
			"members and the settings that all peers share. With a key it is a secret.\n\n" +
			"It describes the running agent of agent.yaml or -f, even while its script loads\n" +
			"the model; --set replaces a setting. If no agent runs, the settings come from\n" +
			"the file, and the addresses from network.announce and network.peers.",
		Example: "  starling invite\n  starling invite --valid 2h --address /dns/lab.example.org/tcp/4001",
		RunE:    in.run,
	}
	in.add(cmd)
	cmd.Flags().StringVar(&in.valid, "valid", "7d", "time until it expires, as in 12h or 30d")
	cmd.Flags().StringArrayVar(&in.addresses, "address", nil, "another address of this agent or of a member")
	return cmd
}

func (in *invite) run(cmd *cobra.Command, args []string) error {
	valid, err := parseValidity(in.valid)
	if err != nil {
		return err
	}
	if err := in.load(); err != nil {
		return err
	}
	inv, err := in.shared()
	if err != nil {
		return err
	}
	if inv.Peers, err = in.entry(cmd, args, inv); err != nil {
		return err
	}
	inv.Key, inv.Expires = in.key.Secret(), time.Now().Add(valid).Unix()
	token, err := inv.Encode()
	if err != nil {
		return usage("%w", err)
	}
	if _, err := fmt.Fprintln(cmd.OutOrStdout(), "starling join", token); err != nil {
		return err
	}
	in.explain(inv)
	_, err = fmt.Fprintf(cmd.ErrOrStderr(), "\n%s\n", strings.Join(in.notes, "\n"))
	return err
}

// parseValidity reads a positive duration, which may be a number of days.
func parseValidity(text string) (time.Duration, error) {
	valid, err := time.ParseDuration(text)
	if number, ok := strings.CutSuffix(text, "d"); ok {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		valid = time.Duration(days) * 24 * time.Hour
	}
	if err != nil || valid <= 0 {
		return 0, usage("--valid %q: give a positive time, as in 12h or 30d", text)
	}
	return valid, nil
}

// load reads the configuration, the run key and the record of the running agent.
func (in *invite) load() (err error) {
	if in.config, _, err = in.loadAgent(withoutAgent()); err != nil {
		return err
	}
	if in.key, err = node.LoadRunKey(in.config.Access); err != nil {
		return usage("%w", err)
	}
	in.agent = readLaunch(in.config)
	return nil
}

// withoutAgent returns the next step in a folder that has no agent.yaml.
func withoutAgent() string {
	root, _ := os.Getwd() // without it, there is no run to load
	run, err := (&launcher.Launcher{Root: root}).Load()
	if err != nil {
		return hint.Command("init") + " writes one, or name the agent's configuration with -f"
	}
	return "to invite to this folder's run, ask one of its peers:\n  " + run.InviteCommand()
}

// shared returns an invitation with the run's settings: those of the running agent, except for what --set names.
func (in *invite) shared() (*invitation.Invitation, error) {
	recorded := in.agent != nil && in.agent.Shared != nil
	if folder := filepath.Dir(string(in.config.Identity.KeyFile)); host.IsRunFolder(folder) {
		if training, _, _ := host.NewRecorder(folder).Training(); training > 0 {
			return nil, usage("the run's command trains its model %d, and an invited peer would begin with the first: "+
				"add the machine with starling run add", training+1)
		}
		if !recorded {
			return nil, usage("only a running peer of starling run knows all settings of its run: start or resume the " +
				"run with this release, and invite again")
		}
	}
	if !recorded && in.agent != nil {
		in.adoptReleased()
	}
	inv, err := invitation.New(in.config, usesScript(in.config) || in.agent != nil && in.agent.Script)
	if err != nil {
		return nil, err
	}
	if !recorded {
		in.note("settings", "are from %s: repeat any flags and --set of the agent with --set", strings.Join(in.files, ", "))
		return inv, nil
	}
	var given []string
	for _, pair := range in.set {
		key, _, _ := strings.Cut(pair, "=")
		given = append(given, key)
	}
	inv.Adopt(in.agent.Shared, given)
	if !slices.Contains(given, "run") {
		inv.Run = in.agent.Run
	}
	return inv, nil
}

// adoptReleased takes the four settings that a released agent records, unless --set names them.
func (in *invite) adoptReleased() {
	if in.given("train.goal") == "" {
		in.config.Train.Goal = in.agent.Goal
	}
	if in.given("train.min_peers") == "" {
		in.config.Train.MinPeers = in.agent.MinPeers
	}
	if in.given("train.batches") == "" {
		in.config.Train.Batches = in.agent.Batches
	}
	if in.given("train.compress") == "" {
		in.config.Train.Compress = in.agent.Compress
	}
}

// usesScript reports whether a training script trains the run. With starling exec the configuration does not say so,
// but the agent's socket or its newest checkpoint does.
func usesScript(c *node.Config) bool {
	if info, err := os.Stat(c.SocketPath()); c.Worker.Kind != config.KindBuiltin ||
		err == nil && info.Mode()&fs.ModeSocket != 0 {
		return true
	}
	dir := os.DirFS(filepath.Clean(string(c.Checkpoint.Dir)))
	saved, _ := fs.Glob(dir, "ckpt-*/manifest.json") // the pattern is valid
	if len(saved) == 0 {
		return false
	}
	var m checkpoint.Manifest
	text, err := fs.ReadFile(dir, saved[len(saved)-1])
	return err == nil && json.Unmarshal(text, &m) == nil && m.Tensors != nil
}

// entry returns the addresses for the invitation, best first.
func (in *invite) entry(cmd *cobra.Command, args []string, inv *invitation.Invitation) ([]string, error) {
	state, _, askErr := in.askAgent(cmd.Context(), in.config, args)
	if askErr != nil && len(args) == 0 && in.agent != nil && len(in.agent.Entry) > 0 {
		state, askErr = in.agent.state(), nil
		in.note("addresses", "are from the agent's start, because it does not answer, as while it waits for its script or "+
			"for sites;\n%11sa joining peer keeps trying them", "")
	}
	addresses := slices.Clone(in.addresses)
	switch {
	case askErr == nil:
		if err := in.checkAgent(state, inv); err != nil {
			return nil, err
		}
		addresses = append(addresses, state.Entry...)
	case len(args) > 0 || cmd.Context().Err() != nil:
		return nil, askErr
	default:
		addresses = append(addresses, in.config.Network.Announce...)
		in.note("addresses", "are not from a running agent: %s", strings.ReplaceAll(askErr.Error(), "\n", "; "))
	}
	entry, err := in.dialable(addresses)
	switch {
	case err != nil || len(entry) > 0:
		return entry, err
	case askErr != nil:
		return nil, fmt.Errorf("no address to invite to: give one with --address, or start the agent first\n%w", askErr)
	}
	return nil, errors.New("the agent has no address that another machine can dial: set network.listen, or give one " +
		"with --address")
}

// dialable returns this peer's addresses with its ID, followed by those of network.peers.
func (in *invite) dialable(addresses []string) ([]string, error) {
	own := len(addresses)
	var entry []string
	for i, addr := range slices.Concat(addresses, in.config.Network.Peers) {
		if i < own && strings.HasPrefix(addr, "/") && !strings.Contains(addr, "/p2p/") {
			key, err := gossip.LoadOrCreateKey(string(in.config.Identity.KeyFile))
			if err != nil {
				return nil, err
			}
			addr += "/p2p/" + string(key.Peer())
		}
		if err := (gossip.Config{Peers: []string{addr}}).CheckAddresses(); err != nil {
			return nil, usage("%w", err)
		}
		if !slices.Contains(entry, addr) && len(entry) < invitation.MaxPeers {
			entry = append(entry, addr)
		}
	}
	return entry, nil
}

// checkAgent refuses to combine an agent's addresses with settings that this agent would reject.
func (in *invite) checkAgent(s observe.State, inv *invitation.Invitation) error {
	recipe, graph := fmt.Sprint(inv.Settings["train.recipe"]), fmt.Sprint(inv.Settings["topology.graph"])
	if consensus.Becomes(recipe, s.Recipe) {
		s.Recipe = recipe
	}
	for _, p := range [][3]string{
		{"run", s.Run, inv.Run},
		{"run key", s.RunKey, in.key.Fingerprint()},
		{"train.recipe", s.Recipe, recipe},
		{"topology.graph", s.Topology, graph},
	} {
		if p[1] != p[2] {
			return usage("the running agent has %s %q, and the configuration %q: pass the files and settings that it "+
				"was started with, by -f and --set", p[0], p[1], p[2])
		}
	}
	return nil
}

func (in *invite) note(label, format string, args ...any) {
	in.notes = append(in.notes, fmt.Sprintf("%-10s ", label)+fmt.Sprintf(format, args...))
}

// explain adds notes on who can use the invitation, and on what else a joining peer needs.
func (in *invite) explain(inv *invitation.Invitation) {
	in.note("run", "%s: paste the line above on the other machine, until %s",
		inv.Run, invitation.FormatTime(time.Unix(inv.Expires, 0)))
	if hint.Program() != hint.Name { // this machine's path means nothing on the other one
		in.note("program", "if starling is not on the PATH there, replace the first word, as with %s here", hint.Program())
	}
	switch {
	case len(inv.Key) > 0:
		in.note("secret", "it holds the run key (%s): send it by a private channel", in.key.Fingerprint())
	case len(in.config.Access.Allow) == 0:
		in.note("open", "the run has no key: anyone who reaches a member can join. To make it private, create a key "+
			"with\n%11s(umask 077; openssl rand -hex 32 > run.key), set access.key_file: run.key, restart and invite again",
			"")
	}
	if !slices.ContainsFunc(inv.Peers, isPublic) {
		in.note("network", "no address is public: only machines in the same network can use this invitation. For "+
			"others,\n%11sinvite from a member with a public address, or forward a port and name it with --address", "")
	}
	if len(in.config.Access.Allow)+len(in.config.Topology.Members) > 0 {
		in.note("members", "the run lists its peers: add the ID that starling join --no-start prints to access.allow "+
			"or topology.members on every peer")
	}
	if python, launched := inv.Settings["worker.python"].(map[string]any); launched {
		in.note("project", "copy the script, its data and its packages there, and set any variable that --env gives it here")
		if python["loss"] != nil {
			in.note("start", "a loop without edits can join only before the first step, which starling run holds with "+
				"--set train.min_peers=N")
		}
	}
	if len(inv.Needs) > 0 {
		in.note("needs", "on the other machine, add this to the end of the line:")
	}
	for _, need := range inv.Needs {
		in.note("", "%s", invitation.Describe(need))
	}
}

// sharedSpace is the range of carrier-grade NAT, which private overlay networks also use.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// isPublic reports whether the host of a multiaddr or host:port may be reachable from the internet.
func isPublic(addr string) bool {
	host := addr
	if parts := strings.Split(addr, "/"); len(parts) > 2 {
		host = parts[2]
	} else if name, _, err := net.SplitHostPort(addr); err == nil {
		host = name
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedSpace.Contains(ip)
	}
	return !slices.Contains([]string{"", ".local", ".lan", ".internal", ".arpa"}, filepath.Ext(host))
}
