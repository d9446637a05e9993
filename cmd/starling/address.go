package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/address"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/observe"
)

// addressPath returns the path of the file in which a running agent records its HTTP address.
func addressPath(c *node.Config) string { return address.Path(string(c.Identity.KeyFile)) }

// recordAddress writes the record of an open node and returns the function that removes it. The agent also runs if
// the key's folder is read-only.
func (u *up) recordAddress(c *node.Config, n *node.Node, say func(string, ...any)) (remove func()) {
	path, own := addressPath(c), address.Record{HTTP: n.HTTP(), Peer: string(n.ID())}
	if own.HTTP == "" || c.Testnet != nil {
		_ = os.Remove(path) // an earlier agent may have left one
		return func() {}
	}
	err := replaceFile(path, func(w io.Writer) error { return printJSON(w, own) })
	if err != nil {
		u.unrecorded.Store(&own.HTTP)
	}
	if err != nil && !hasFixedPort(c.Observe.HTTP) {
		say("warning    cannot record the HTTP address: %v; pass %s to status, doctor and invite", err, own.HTTP)
	}
	return func() {
		if r, _ := address.Read(path); r == own { // another agent may have replaced the record
			_ = os.Remove(path) // readers detect a stale record
		}
	}
}

func hasFixedPort(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	return err == nil && strings.Trim(port, "0") != ""
}

// askAgent returns the state and the address of a running agent: the one at the address in args, or else the one
// that uses c. If it finds none, the error wraps observe.ErrNoAgent. c may be nil if there is an address.
func (in *inputs) askAgent(ctx context.Context, c *node.Config, args []string) (observe.State, string, error) {
	if len(args) > 0 {
		addr, _, _ := strings.Cut(strings.TrimPrefix(args[0], "http://"), "/") // accept the URL that the agent prints
		if addr == "" {
			return observe.State{}, "", usage("%s: give the host:port that the agent prints in the line status", args[0])
		}
		state, err := observe.Ask(ctx, addr, passwordFile(c))
		if errors.Is(err, observe.ErrNoAgent) {
			err = fmt.Errorf("%w: a running agent prints its address in the line status", err)
		}
		return state, addr, err
	}
	state, addr, err := in.findAgent(ctx, c)
	if errors.Is(err, observe.ErrNoAgent) {
		start := in.command("up")
		if usesScript(c) {
			err = fmt.Errorf("%w\nan agent answers only after its script has declared the model", err)
			if len(c.Worker.Command) == 0 && c.Worker.Kind != config.KindAttach {
				start = in.command("exec") + " -- COMMAND"
			}
		} else if c.IsSite() {
			err = fmt.Errorf("%w\nan agent answers only after the sites have agreed on the schema", err)
		} else if !choosesTask(c) {
			start = in.command("exec") + " -- COMMAND\nor, for the built-in digits: " + start
		}
		err = fmt.Errorf("%w\nif it is not running, start it: %s", err, start)
	}
	return state, addr, err
}

// findAgent asks at the recorded address and at observe.http. An address given with --set replaces the record.
func (in *inputs) findAgent(ctx context.Context, c *node.Config) (observe.State, string, error) {
	configured, fixed := c.Observe.HTTP, hasFixedPort(c.Observe.HTTP)
	typed := fixed && slices.Contains(in.set, "observe.http="+configured)
	record, recorded := address.Read(addressPath(c))
	switch {
	case recorded && !typed:
		state, err := record.Ask(ctx, passwordFile(c))
		if err == nil || ctx.Err() != nil {
			return state, record.HTTP, err
		}
		if fixed && configured != record.HTTP { // an agent that writes no record may have started since
			if state, err := (address.Record{HTTP: configured, Peer: record.Peer}).Ask(ctx, passwordFile(c)); err == nil {
				return state, configured, nil
			}
		}
		return observe.State{}, "", staleAddress(addressPath(c), record.HTTP, err)
	case fixed:
		state, err := observe.Ask(ctx, configured, passwordFile(c))
		return state, configured, err
	case configured == "":
		return observe.State{}, "", usage("%w: observe.http is empty; start the agent with --http 127.0.0.1:0",
			errNoServer)
	default:
		return observe.State{}, "", fmt.Errorf("%w: none has recorded its address in %s", observe.ErrNoAgent,
			addressPath(c))
	}
}

// errNoServer means that the agent is configured without an HTTP server.
var errNoServer = errors.New("the agent cannot be asked")

// staleAddress explains why the agent of a record did not answer.
func staleAddress(path, addr string, cause error) error {
	switch {
	case errors.As(cause, new(*fs.PathError)): // the password file cannot be read
		return cause
	case errors.Is(cause, observe.ErrNoAgent):
		return fmt.Errorf("%w: the agent that wrote %s was killed, or runs on another machine", cause, path)
	default:
		return fmt.Errorf("%w for %s, which holds %s: %w", observe.ErrNoAgent, path, addr, cause)
	}
}

func passwordFile(c *node.Config) string {
	if c == nil {
		return ""
	}
	return string(c.Observe.PasswordFile)
}
