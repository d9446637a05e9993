package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
)

// Variables with which the Python package starts an agent for a script that does not call starling.start.
const (
	startVariable = "STARLING_START"
	joinVariable  = "STARLING_JOIN"
)

// embeddedRun is the name of a new run to which the script gives none.
const embeddedRun = "my-run"

// embeddedValidity is how long the invitation of an embedded agent is valid, as by default with starling invite.
const embeddedValidity = 7 * 24 * time.Hour

// embedded is the agent that starling.start runs for a Python process. It does what init or join, up and invite do.
type embedded struct {
	join
	folder string
	held   []io.Closer // keep the dashboard's port reserved
}

// embeddedReply is the line that an embedded agent prints before it waits for the script's model.
type embeddedReply struct {
	V          int    `json:"v"`
	Run        string `json:"run"`
	Folder     string `json:"folder"`
	Dashboard  string `json:"dashboard"`  // empty without an HTTP server
	Invitation string `json:"invitation"` // empty without an address
	Public     bool   `json:"public"`     // the invitation has an address that the internet may reach
}

// newEmbed returns `starling agent embed`.
func newEmbed() *cobra.Command {
	e := &embedded{}
	cmd := &cobra.Command{
		Use: "embed RUN", Short: "run the agent of starling.start", Args: arguments(1, 1), Hidden: true,
		Long: "The Python package runs this command. The first line of standard input is an\n" +
			"invitation, or empty for a private run named RUN. The agent prints one line of\n" +
			"JSON, and saves and ends when standard input is closed.",
		RunE: e.serve,
	}
	e.flags(cmd)
	cmd.Flags().StringVar(&e.folder, "folder", "", "folder for the configuration, the keys and the checkpoints")
	return cmd
}

func (e *embedded) serve(cmd *cobra.Command, args []string) error {
	in := bufio.NewReader(cmd.InOrStdin())
	line, err := in.ReadString('\n')
	if err != nil {
		return usage("read the first line of standard input: %w", err)
	}
	if strings.TrimSpace(line) != "" {
		if e.invitation, err = invitation.Decode(line); err != nil {
			return usage("%w", err)
		}
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	cmd.SetContext(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, in) // the system closes the pipe however the parent ends
		cancel()
	}()
	e.say = linePrinter(cmd.ErrOrStderr())
	err = e.runInFolder(cmd, args[0])
	if errors.Is(err, context.Canceled) && ctx.Err() != nil { // before the script had a model
		return nil
	}
	return err
}

// runInFolder writes the peer's files unless they exist, and runs the agent. Its output also goes to a file, which
// still gets the last lines if the parent was killed.
func (e *embedded) runInFolder(cmd *cobra.Command, run string) error {
	release, err := e.claimFolder(cmd.Context(), run)
	if err != nil {
		return err
	}
	defer release()
	log, err := os.OpenFile(filepath.Join(e.folder, "agent.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.SetErr(bothWriters{log, cmd.ErrOrStderr()})
	e.files, e.set = []string{filepath.Join(e.folder, "agent.yaml")}, append(e.set, "worker.kind=attach")
	e.port, e.anyHTTP = lastingPort(), true
	if e.invitation != nil {
		_, err = e.accept(true)
		e.warnOfLaunchedRun()
	} else {
		err = e.initRun(run)
	}
	if err != nil {
		return err
	}
	defer func() {
		for _, conn := range e.held {
			_ = conn.Close()
		}
	}()
	e.formatCommand = e.pythonCommand
	e.launched = func(c *node.Config) error { return e.reply(cmd.OutOrStdout(), c) }
	return e.run(cmd)
}

// warnOfLaunchedRun names the invitation's settings that cannot apply to a script that is running already.
func (e *embedded) warnOfLaunchedRun() {
	if s := e.invitation.Settings; s["worker.speakers"] != nil || s["worker.python"] != nil {
		e.say("warning    this process has started without the run's speaker and random seeds, so it may repeat " +
			"uploads or split its data differently: run the script with starling join INVITATION -- COMMAND")
	}
}

// bothWriters writes to the second writer even if the first one fails, as on a full disk.
type bothWriters struct{ first, second io.Writer }

// Write implements io.Writer.
func (w bothWriters) Write(text []byte) (int, error) {
	_, _ = w.first.Write(text) // the second writer is the one that the user sees
	return w.second.Write(text)
}

// initRun writes the files of a new private run, unless the folder has a configuration.
func (e *embedded) initRun(run string) error {
	if _, err := os.Lstat(e.files[0]); err == nil {
		return e.checkName(run)
	}
	quiet := &cobra.Command{}
	quiet.SetOut(io.Discard)
	in := agentInit{file: e.files[0], port: e.port, key: filepath.Join(e.folder, "run.key"), anyHTTP: true}
	return in.write(quiet, cmp.Or(run, embeddedRun))
}

// checkName refuses the folder of another run than the one that the script has named.
func (e *embedded) checkName(run string) error {
	text, err := os.ReadFile(e.files[0])
	if err != nil {
		return err
	}
	c, _, err := node.Load(settings.Sources{Files: []settings.File{{Name: e.files[0], Text: text}}})
	if err == nil && run != "" && run != c.Run { // the agent reports an invalid file when it loads it
		return usage("%s holds the run %s, not %s: give each run its own folder", e.folder, c.Run, run)
	}
	return nil
}

// pythonCommand formats the commands that messages suggest. Python starts this agent again, not the shell.
func (e *embedded) pythonCommand(subcommand ...string) string {
	switch {
	case slices.Contains(subcommand, "--fresh"):
		return "--fresh" // the package rewords it, as in all other messages
	case subcommand[0] == "up" || subcommand[0] == "exec":
		return "starling.start"
	}
	return (&inputs{files: e.files}).command(subcommand...)
}

// reply reserves the dashboard's port, and tells the parent how to reach the run.
func (e *embedded) reply(w io.Writer, c *node.Config) error {
	if !hasFixedPort(c.Observe.HTTP) {
		e.reserveHTTP(c)
	}
	r := embeddedReply{V: 1, Run: c.Run, Folder: e.folder}
	if hasFixedPort(c.Observe.HTTP) {
		r.Dashboard = "http://" + c.Observe.HTTP
	}
	key, err := node.LoadRunKey(c.Access)
	if err != nil {
		return usage("%w", err)
	}
	inv, err := invitation.New(c, true)
	if err != nil {
		return err
	}
	if inv.Peers, err = (&invite{config: c}).dialable(expectedEntry(c)); err != nil {
		return err
	}
	if len(inv.Peers) > 0 {
		inv.Key, inv.Expires = key.Secret(), time.Now().Add(embeddedValidity).Unix()
		if r.Invitation, err = inv.Encode(); err != nil {
			return usage("%w", err)
		}
		r.Public = slices.ContainsFunc(inv.Peers, isPublic)
	}
	return printJSON(w, r)
}

// reserveHTTP replaces port 0 in observe.http. After a failure the server selects a port, or reports the error.
func (e *embedded) reserveHTTP(c *node.Config) {
	host, _, err := net.SplitHostPort(c.Observe.HTTP)
	if err != nil {
		return
	}
	addr, err := manet.FromNetAddr(&net.TCPAddr{IP: net.ParseIP(host)})
	if err != nil {
		return
	}
	if reserved, ends, err := reservePort(addr); err == nil {
		c.Observe.HTTP, e.held = net.JoinHostPort(host, reserved[1].Value()), ends
	}
}
