package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// newDoctor returns `starling doctor`.
func newDoctor() *cobra.Command {
	var in inputs
	cmd := &cobra.Command{
		Use: "doctor [HOST:PORT]", Short: "explain which peers can be reached, and why not", Args: arguments(0, 1),
		Long: "Reports how the agent is reachable, which members it cannot reach and why, and\n" +
			"what to try next. The agent is asked as by starling status.\n\n" +
			"If no agent answers, doctor itself dials network.peers and the address book\n" +
			"and compares run keys. It exits with 3 if there are peers and none is reached.",
		Example: "  starling doctor\n  starling doctor --json 127.0.0.1:39231",
	}
	in.add(cmd)
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		diagnosis, err := in.diagnose(cmd, args)
		if err != nil {
			return err
		}
		if *asJSON {
			err = printJSON(cmd.OutOrStdout(), diagnosis)
		} else {
			err = in.printDiagnosis(cmd.OutOrStdout(), diagnosis, args)
		}
		if err == nil && diagnosis.Isolated() {
			return exit{code: exitcode.NoPeer}
		}
		return err
	}
	return cmd
}

// diagnose asks the agent, or checks from the configuration if none answers.
func (in *inputs) diagnose(cmd *cobra.Command, args []string) (gossip.Diagnosis, error) {
	var d gossip.Diagnosis
	config, err := in.agentConfig(args)
	if err != nil {
		return d, err
	}
	_, addr, askErr := in.askAgent(cmd.Context(), config, args)
	if askErr == nil {
		err := observe.AskFor(cmd.Context(), addr, passwordFile(config), node.DoctorPath, &d)
		return d, err
	}
	if config == nil || !errors.Is(askErr, observe.ErrNoAgent) && !errors.Is(askErr, errNoServer) {
		return d, askErr
	}
	const note = "%v\nchecking from the configuration, without relays\n\n"
	if _, err := fmt.Fprintf(cmd.ErrOrStderr(), note, askErr); err != nil {
		return d, err
	}
	if _, err := node.LoadRunKey(config.Access); err != nil {
		return d, usage("%w", err)
	}
	return node.CheckPeers(cmd.Context(), config)
}

// printDiagnosis prints d. args holds the address of the agent, if the user gave one.
func (in *inputs) printDiagnosis(w io.Writer, d gossip.Diagnosis, args []string) error {
	var out strings.Builder
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(&out, "%-10s %s\n", label, eventlog.Clean(text))
		}
	}
	if self := d.Self; self != nil {
		line("peer", self.Name+" "+self.Peer)
		line("reachable", self.Summary)
		if len(self.Addrs) > 0 {
			line("address", self.Addrs[0])
		}
		line("relays", strings.Join(self.Relays, ", "))
		if self.Forwarded > 0 {
			line("relaying", fmt.Sprintf("%d connections, %.1f MB so far", self.Circuits, float64(self.Forwarded)/1e6))
		}
		line("  try", self.Next)
		out.WriteString("\n")
	}
	reached, checked := 0, 0
	for _, f := range d.Peers {
		name := f.Name
		if f.Source != "member" {
			name += " (" + f.Source + ")"
		}
		switch f.State {
		case gossip.ContactUnchecked:
			continue
		case gossip.ContactOK:
			reached++
			line("ok", fmt.Sprintf("%s: %s", name, f.Path))
		default:
			line("failed", fmt.Sprintf("%s: %s", name, f.State))
		}
		checked++
		line("", f.Cause)
		line("  try", f.Next)
		if f.State == gossip.ContactRejected && len(in.files) > 0 {
			line("", "to print this one: "+in.commandWithFiles("config", "show"))
		}
	}
	switch {
	case len(d.Peers) == 0:
		line("peers", "none known")
		line("  try", "set network.peers, or invite another machine: "+in.command(append([]string{"invite"}, args...)...))
	case checked < len(d.Peers):
		line("peers", fmt.Sprintf("%d of %d reached; %d more were not checked", reached, checked, len(d.Peers)-checked))
	default:
		line("peers", fmt.Sprintf("%d of %d reached", reached, checked))
	}
	_, err := io.WriteString(w, out.String())
	return err
}
