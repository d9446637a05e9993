package main

import (
	_ "embed" // the template
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
)

//go:embed templates/agent.yaml
var agentTemplate string

// agentInit holds the flags of `starling init`.
type agentInit struct {
	file string
	port uint16
	key  string

	anyHTTP bool // the dashboard selects a free port, even if port is fixed
}

// newInit returns `starling init`, which is also available as `starling agent init`.
func newInit() *cobra.Command {
	var in agentInit
	cmd := &cobra.Command{
		Use: "init [RUN]", Short: "write an agent's configuration and create its identity", Args: arguments(0, 1),
		Long: "Writes a commented configuration and creates this peer's identity key.\n" +
			"Then starling exec trains your script, or starling up a built-in model.\n" +
			"It does not prompt, and never overwrites a file. Several peers on one machine\n" +
			"need their own files and ports: --port 0 selects a free port.\n" +
			"With --key the run is private: only peers that have the key file can join or\n" +
			"inspect it. Without it, anyone who can connect may read and change the model.\n" +
			"Only the first peer needs this command: starling invite passes the settings and\n" +
			"the key to the others. A different key means a different run.",
		Example: "  starling init digits-lab --key run.key\n  starling init digits-lab --key run.key -f b.yaml --port 0",
	}
	cmd.Flags().StringVarP(&in.file, "file", "f", "agent.yaml", "file to write")
	cmd.Flags().Uint16Var(&in.port, "port", 4001, "port to listen on; 0 selects a free port")
	cmd.Flags().StringVar(&in.key, "key", "", "file with the key of a private run; created if it is missing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		run := "my-run"
		if len(args) == 1 {
			run = args[0]
		}
		return in.write(cmd, run)
	}
	return cmd
}

func (in *agentInit) write(cmd *cobra.Command, run string) error {
	if strings.ContainsAny(run, "\n\r#:{}[]\"'") || strings.TrimSpace(run) == "" {
		return usage("run %q: use letters, digits and dashes", run)
	}
	base := strings.TrimSuffix(filepath.Base(in.file), filepath.Ext(in.file))
	keyFile := filepath.Join(filepath.Dir(in.file), base+".key")
	text := in.text(run, base)
	if _, _, err := node.Load(settings.Sources{Files: []settings.File{{Name: in.file, Text: []byte(text)}}}); err != nil {
		return usage("run %q: %v", run, err)
	}
	if err := writeNew(in.file, text); err != nil {
		return err
	}
	if err := in.makeRunKey(cmd); err != nil {
		return err
	}
	key, err := gossip.LoadOrCreateKey(keyFile)
	if err != nil {
		return exit{exitcode.Storage, err}
	}
	command := (&inputs{files: []string{in.file}}).command
	_, err = fmt.Fprintf(cmd.OutOrStdout(), initReport, in.file, keyFile, key.Peer(), command("exec"), command("invite"))
	return err
}

// initReport is the output of starling init: its files, the peer's ID, and the next two commands.
const initReport = `wrote  %s, the configuration, and %s, this peer's identity
peer   %s
next   %s -- python3 train.py
       trains your script as the first peer of the run
then   %s
       in a second terminal, prints the command with which another machine joins
`

// makeRunKey creates the key of a private run, unless the file exists. For an open run it prints a notice.
func (in *agentInit) makeRunKey(cmd *cobra.Command) error {
	if in.key == "" {
		_, err := fmt.Fprintln(cmd.OutOrStdout(),
			"open   anyone who can connect may read and change the model; --key run.key creates a private run")
		return err
	}
	key, created, err := gossip.LoadOrCreateRunKey(in.key)
	if err != nil {
		return exit{exitcode.Storage, errors.Join(err, os.Remove(in.file))}
	}
	text := "using  %s, the run's key (%s): every peer needs the same file\n"
	if created {
		text = "wrote  %s, the key of a new private run (%s): an invitation passes it to the other peers\n"
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), text, in.key, key.Fingerprint())
	return err
}

// enableAccess uncomments the template's access section if the run is private.
func (in *agentInit) enableAccess(text string) string {
	if in.key == "" {
		return strings.ReplaceAll(text, "SECRET", "run.key")
	}
	name := in.key
	if relative, err := filepath.Rel(filepath.Dir(in.file), in.key); err == nil && !filepath.IsAbs(in.key) {
		name = relative // paths in a configuration are relative to its folder
	}
	return strings.NewReplacer("# access:", "access:  ", "#   key_file: SECRET", "  key_file: "+name+"  ",
		"#   allow: []  ", "  # allow: []  ").Replace(text)
}

// text fills in the template. The peer's files are named after its configuration, so that several peers can share a
// folder.
func (in *agentInit) text(run, base string) string {
	port, http := strconv.Itoa(int(in.port)), net.JoinHostPort("127.0.0.1", "0")
	if in.port != 0 && !in.anyHTTP {
		http = net.JoinHostPort("127.0.0.1", "7777")
	}
	if _, err := strconv.ParseFloat(run, 64); err == nil {
		run = strconv.Quote(run)
	}
	return alignComments(strings.NewReplacer("RUN", run, "FILE", hint.Quote(in.file), "KEY", base+".key", "PORT", port,
		"CHECKPOINTS", base+".checkpoints", "HTTP", http).Replace(in.enableAccess(agentTemplate)))
}

// alignComments aligns the trailing comments of a filled-in template.
func alignComments(text string) string {
	var lines strings.Builder
	for line := range strings.Lines(text) {
		at := strings.LastIndex(line, " # ")
		if setting := strings.TrimRight(line[:max(at, 0)], " "); setting != "" {
			line = fmt.Sprintf("%-32s %s", setting, line[at+1:])
		}
		lines.WriteString(line)
	}
	return lines.String()
}

// defaultConfig returns the configuration files that a command reads when none is named.
func defaultConfig() []string {
	if _, err := os.Stat("agent.yaml"); err == nil {
		return []string{"agent.yaml"}
	}
	return nil
}
