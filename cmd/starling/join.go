package main

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// join holds the flags of `starling join`, and the invitation.
type join struct {
	up
	port    uint16
	noStart bool
	anyHTTP bool // see agentInit

	invitation *invitation.Invitation
	say        func(format string, args ...any)
}

// newJoin returns `starling join`.
func newJoin() *cobra.Command {
	j := &join{}
	cmd := &cobra.Command{
		Use: "join INVITATION [flags] [-- COMMAND [ARGUMENT...]]", Short: "join a run with an invitation",
		Args: arguments(1, 1000),
		Long: "Writes agent.yaml, or the file named by -f, and the run key from an invitation\n" +
			"that starling invite has printed. Then runs like starling up, or with a command\n" +
			"like starling exec. It never overwrites a file: in the same folder it resumes.\n\n" +
			"With - it reads the invitation from standard input, which allows line breaks and\n" +
			"keeps the key out of the shell's history and the list of processes.",
		Example: "  starling join starling1-aea2...\n  starling join starling1-aea2... -- python3 train.py\n" +
			"  starling join - --no-start",
		RunE: j.join,
	}
	j.flags(cmd)
	cmd.Flags().Uint16Var(&j.port, "port", 4001, "port to write into the configuration; 0 selects a free port")
	cmd.Flags().BoolVar(&j.noStart, "no-start", false, "only write the files")
	return cmd
}

func (j *join) join(cmd *cobra.Command, args []string) (err error) {
	j.say = linePrinter(cmd.ErrOrStderr())
	if dash := cmd.ArgsLenAtDash(); dash >= 0 && dash < len(args) {
		args, j.script = args[:dash], args[dash:]
	}
	if slices.Equal(args, []string{"-"}) {
		j.invitation, err = j.readInvitation(cmd.InOrStdin())
	} else {
		j.invitation, err = invitation.Decode(strings.Join(args, " "))
	}
	if err != nil {
		return usage("%w", err)
	}
	if len(j.files) == 0 {
		j.files = []string{"agent.yaml"}
	}
	if j.files[0] == "-" {
		return usage("-f -: name the file that join should write")
	}
	c, err := j.accept(j.script != nil)
	if err != nil {
		return err
	}
	if !j.noStart {
		return j.run(cmd)
	}
	key, err := gossip.LoadOrCreateKey(string(c.Identity.KeyFile))
	if err != nil {
		return exit{exitcode.Storage, err}
	}
	next := hint.Command("up", "-f", j.files[0])
	if c.Worker.Kind == config.KindAttach {
		next = hint.Command("exec", "-f", j.files[0]) + " -- COMMAND"
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "peer       %s\nnext       %s\n", key.Peer(), next)
	return err
}

// accept writes the configuration for the invitation, or checks the one that exists.
func (j *join) accept(hasScript bool) (*node.Config, error) {
	if hasScript && !j.needsScript() {
		j.say("warning    the invitation is for a built-in model: the members reject a script unless they run it too")
		j.invitation.Needs = append(j.invitation.Needs, invitation.NeedScript)
	}
	j.dropUnused(j.invitation)
	if _, err := os.Lstat(j.files[0]); errors.Is(err, fs.ErrNotExist) {
		return j.create()
	}
	return j.resume()
}

// readInvitation reads lines until they hold a whole invitation, so that a user who pastes one need not end the input.
func (j *join) readInvitation(in io.Reader) (*invitation.Invitation, error) {
	if file, ok := in.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		j.say("paste the invitation and press Enter; Ctrl-D cancels")
	}
	// Recognising an encoding waits for more input than a pasted invitation has, so ASCII skips it.
	buffered := bufio.NewReader(in)
	in = buffered
	if head, _ := buffered.Peek(2); slices.Contains(head, 0) || slices.Contains(head, 0xff) {
		in = charset.NewReader(in)
	}
	lines, text := bufio.NewReader(io.LimitReader(in, invitation.MaxText+1)), ""
	for {
		line, end := lines.ReadString('\n')
		if end != nil && !errors.Is(end, io.EOF) {
			return nil, fmt.Errorf("read the invitation: %w", end)
		}
		text += line
		inv, err := invitation.Decode(text)
		if end != nil || !errors.Is(err, invitation.ErrMissing) && !errors.Is(err, invitation.ErrTruncated) {
			return inv, err
		}
	}
}

func (j *join) needsScript() bool { return slices.Contains(j.invitation.Needs, invitation.NeedScript) }

// dropUnused removes the settings of a built-in model from the invitation to a script's run.
func (j *join) dropUnused(inv *invitation.Invitation) {
	if j.needsScript() {
		maps.DeleteFunc(inv.Settings, func(key string, _ any) bool { return isBuiltinKey(key) })
	}
}

// create writes the run key and the configuration, once both are known to be usable.
func (j *join) create() (*node.Config, error) {
	inv, file := j.invitation, j.files[0]
	if err := inv.CheckExpiry(time.Now()); err != nil {
		return nil, usage("%w", err)
	}
	local, err := j.localSettings()
	if err != nil {
		return nil, err
	}
	resume := "up -f " + hint.Quote(file)
	if local["worker.kind"] == config.KindAttach {
		resume = "exec -f " + hint.Quote(file) + " -- COMMAND"
	}
	text := "# Written by starling join. Resume with: starling " + resume +
		"\n# All keys: starling config schema agent\n" + inv.Config(local)
	c, _, err := node.Load(settings.Sources{Files: []settings.File{{Name: file, Text: []byte(text)}}})
	if err != nil {
		return nil, usage("nothing was written, because %s would be invalid. Correct your arguments, or upgrade "+
			"starling if the inviter's is newer:\n%v", file, err)
	}
	if err := j.installKey(c); err != nil {
		return nil, err
	}
	if err := writeNew(file, text); err != nil {
		return nil, err
	}
	j.say("wrote      %s, for run %s", file, inv.Run)
	return c, nil
}

// minRowsKey is a setting that each site chooses for itself.
const minRowsKey = "train.task.min_rows"

// localSettings returns what the invitation may not choose: the files and ports that starling init would write, and
// what the user has supplied.
func (j *join) localSettings() (map[string]any, error) {
	name := filepath.Base(j.files[0])
	base := strings.TrimSuffix(name, filepath.Ext(name))
	template := (&agentInit{file: name, port: j.port, anyHTTP: j.anyHTTP}).text("join", base)
	c, _, err := node.Load(settings.Sources{Files: []settings.File{{Name: name, Text: []byte(template)}}})
	if err != nil {
		return nil, usage("-f %q: use letters, digits and dashes in the name", j.files[0])
	}
	local := map[string]any{}
	for _, key := range []string{"identity.key_file", "network.listen", "checkpoint.dir", "observe.http"} {
		local[key], _ = settings.Get(c, config.Default(), key)
	}
	if len(j.invitation.Key) > 0 {
		local["access.key_file"] = base + ".run.key"
	}
	if rows, err := strconv.Atoi(j.given(minRowsKey)); err == nil { // a restart must not reveal more than this start
		local[minRowsKey] = rows
	}
	if host, _ := os.Hostname(); j.hasSpeakersName(host) { // the default name
		local["name"] = host + "-invited"
		j.say("name       %s, because worker.speakers lists %s; edit %s if that is this peer", local["name"], host, name)
	}
	var missing []string
	for _, need := range j.invitation.Needs {
		if ok, err := j.supply(local, need); err != nil {
			return nil, err
		} else if !ok {
			missing = append(missing, invitation.Describe(need))
		}
	}
	if len(missing) > 0 {
		return nil, usage("run %s needs more than an invitation can hold. Repeat the command with:\n  %s",
			j.invitation.Run, strings.Join(missing, "\n  "))
	}
	return local, nil
}

// hasSpeakersName reports whether a peer with the name would speak for the run. Two peers with one name both would.
func (j *join) hasSpeakersName(name string) bool {
	speakers, _ := j.invitation.Settings["worker.speakers"].([]any)
	return slices.ContainsFunc(speakers, func(speaker any) bool { return speaker == name })
}

// supply adds the user's value for a need to local, and reports whether there is one.
func (j *join) supply(local map[string]any, need string) (ok bool, err error) {
	value := j.given(need)
	switch {
	case need == invitation.NeedScript && j.script != nil:
		local["worker.kind"], local[need] = config.KindExec, invitation.List(j.script)
	case need == invitation.NeedScript:
		local["worker.kind"] = config.KindAttach
		return j.noStart || j.given("worker.kind") != "", nil
	case value == "":
		return false, nil
	case need == invitation.NeedIndex:
		if local[need], err = strconv.Atoi(value); err != nil {
			err = usage("--set %s=%s: give a whole number", need, value)
		}
	case strings.HasPrefix(value, "~/"):
		local[need] = value
	default:
		local[need], err = filepath.Abs(value) // in the file, a relative path would begin at its folder
	}
	return true, err
}

// installKey writes the invitation's run key to access.key_file, or checks that the configuration already has it.
func (j *join) installKey(c *node.Config) error {
	inv, path := j.invitation, string(c.Access.KeyFile)
	have, err := node.LoadRunKey(c.Access)
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(inv.Key) > 0:
		if err := inv.CheckExpiry(time.Now()); err != nil {
			return usage("%w", err)
		}
		key, err := gossip.ParseRunKey(hex.EncodeToString(inv.Key))
		if err == nil {
			err = key.Save(path)
		}
		if err != nil {
			return exit{exitcode.Storage, err}
		}
		j.say("wrote      %s, the run key (%s)", path, key.Fingerprint())
		return nil
	case err != nil:
		return usage("%w", err)
	case bytes.Equal(have.Secret(), inv.Key):
		return nil
	case path == "" && have.Secret() != nil:
		return usage("%s does not hold the invitation's run key: unset it", node.RunKeyVariable)
	case path == "":
		return usage("the invitation has a run key, and %s has none: add access: {key_file: run.key} to it and join "+
			"again", j.files[0])
	case len(inv.Key) == 0:
		return usage("%s has a run key, and the invitation has none: use another folder, or -f with a new name", j.files[0])
	}
	return usage("%s holds another run key than the invitation: if the run has a new key, move that file away and "+
		"join again", path)
}

// resume checks that an existing configuration is for the invitation's run, and adds the invitation's addresses for
// this start. The invitation may have expired.
func (j *join) resume() (*node.Config, error) {
	inv, file := j.invitation, j.files[0]
	c, _, err := j.loadAgent("") // join has set the file
	if err != nil {
		return nil, err
	}
	if c.Run != inv.Run {
		return nil, usage("%s exists and is for run %s, not %s: use another folder, or -f with a new name",
			file, c.Run, inv.Run)
	}
	if err := j.installKey(c); err != nil {
		return nil, err
	}
	own, err := invitation.New(c, j.needsScript())
	if err != nil {
		return nil, err
	}
	j.dropUnused(own)
	j.say("keeping    %s, for run %s", file, c.Run)
	both := maps.Clone(own.Settings)
	maps.Copy(both, inv.Settings)
	if differ := slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(key string) bool {
		return reflect.DeepEqual(own.Settings[key], inv.Settings[key])
	}); len(differ) > 0 {
		j.say("warning    it differs from the invitation in %s; move it away to get the invitation's settings",
			strings.Join(differ, ", "))
	}
	known := func(addr string) bool { return slices.Contains(c.Network.Peers, addr) }
	peers, err := json.Marshal(append(slices.DeleteFunc(slices.Clone(inv.Peers), known), c.Network.Peers...))
	j.set = append(j.set, "network.peers="+string(peers))
	return c, err
}
