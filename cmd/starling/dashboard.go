package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/address"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/live"
)

// dashboardAddr is where the demo and testnets serve their page. It leaves port 7777 to an agent.
const dashboardAddr = "127.0.0.1:7778"

// newDashboard returns `starling dashboard`.
func newDashboard() *cobra.Command {
	var in inputs
	var c live.Config
	cmd := &cobra.Command{
		Use: "dashboard [DIR]", Short: "open the dashboard of a run, also after it has ended", Args: arguments(0, 1),
		Long: "An agent stores its dashboard in its folder of checkpoints when it ends. This\n" +
			"command serves that page until Ctrl-C. It takes the folder from agent.yaml,\n" +
			"from the configuration given with -f, or from DIR. If the agent of the\n" +
			"configuration is running, it prints the address of the live page instead.",
		Example: "  starling dashboard\n  starling dashboard agent.checkpoints",
	}
	in.add(cmd)
	cmd.Flags().StringVar(&c.Addr, "http", dashboardAddr, "address of the dashboard")
	cmd.Flags().StringVar(&c.PasswordFile, "password-file", "", "file with the dashboard's password, for other machines")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return serveRecord(cmd, args[0], c)
		}
		config, _, err := in.loadAgent("name the agent's configuration with -f, or its folder of checkpoints")
		if err != nil {
			return err
		}
		// Without a record of its address, the agent that answers could be that of another run.
		if _, recorded := address.Read(addressPath(config)); recorded {
			if _, addr, err := in.findAgent(cmd.Context(), config); err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "dashboard http://%s   served by the running agent\n", addr)
				return err
			}
		}
		if config.Checkpoint.Dir == "" {
			return usage("the agent is not running, and stores no dashboard because checkpoint.dir is empty")
		}
		return serveRecord(cmd, string(config.Checkpoint.Dir), c)
	}
	return cmd
}

// serveRecord serves the dashboard that an agent has stored in dir, until the command is interrupted.
func serveRecord(cmd *cobra.Command, dir string, c live.Config) error {
	path := filepath.Join(dir, dashboard.RecordFile)
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return usage("%s does not exist: an agent writes it when it ends, unless observe.http is empty", path)
	}
	if err != nil {
		return exit{exitcode.Storage, err}
	}
	defer file.Close()
	server, err := listenForPages(c, cmd.Flags().Changed("http"), func(c live.Config) (*observe.Server, error) {
		return observe.Listen(observe.ServerConfig{Addr: c.Addr, PasswordFile: c.PasswordFile, Page: dashboard.Page()})
	})
	if err != nil {
		return err
	}
	board := dashboard.New(server, nil)
	err = board.Restore(file)
	server.Start()
	defer func() {
		board.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = server.Close(ctx) // it fails only if a page was too slow
	}()
	if err != nil {
		return usage("%s: %w; the agent replaces the file when it next ends", path, err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "dashboard http://%s   the stored run; Ctrl-C stops serving it\n", server.Addr())
	<-cmd.Context().Done()
	return nil
}

// dashboardFlags are the flags of the commands that show a testnet on a dashboard.
type dashboardFlags struct{ live.Config }

func (f *dashboardFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Addr, "http", dashboardAddr, `address of the dashboard, or "" for none`)
	flags.StringVar(&f.PasswordFile, "password-file", "", "file with the dashboard's password, for other machines")
	flags.BoolVar(&f.RealTime, "real-time", false, "simulate no faster than the wall clock, to watch the dashboard")
}

// serve starts the dashboard and prints its address. It returns the runtimes that report to it, and a function that
// stops it.
func (f *dashboardFlags) serve(cmd *cobra.Command) (map[testnet.RuntimeName]testnet.Runtime, func(), error) {
	all := runtimes()
	if f.Addr == "" {
		if f.RealTime {
			return nil, nil, usage("--real-time is for the dashboard, which --http \"\" turns off: drop one of them")
		}
		return all, func() {}, nil
	}
	server, err := listenForPages(f.Config, cmd.Flags().Changed("http"), live.Listen)
	if err != nil && !cmd.Flags().Changed("http") && f.PasswordFile == "" && !f.RealTime {
		fmt.Fprintf(cmd.ErrOrStderr(), "dashboard none: %v\n", err) // a simulation needs no sockets
		return all, func() {}, nil
	}
	if err != nil {
		return nil, nil, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "dashboard %s\n", server.URL())
	for name, runtime := range all {
		all[name] = server.Wrap(runtime)
	}
	return all, server.Close, nil
}

// listenOrMove calls listen, and again with a free port if addr is in use and the user has not chosen it.
func listenOrMove[S any](addr string, chosen bool, listen func(addr string) (S, error)) (S, error) {
	server, err := listen(addr)
	if _, taken := errors.AsType[*net.OpError](err); taken && !chosen {
		return listen("127.0.0.1:0")
	}
	return server, err
}

// listenForPages checks the flags of a server and starts it.
func listenForPages[S any](c live.Config, chosen bool, listen func(live.Config) (*S, error)) (*S, error) {
	if err := observe.CheckAddress(c.Addr, "any"); err != nil {
		return nil, usage("--http %w", err)
	}
	if observe.CheckAddress(c.Addr, c.PasswordFile) != nil {
		return nil, usage("--http %s can be reached from other machines: add --password-file, or listen on 127.0.0.1",
			c.Addr)
	}
	server, err := listenOrMove(c.Addr, chosen, func(addr string) (*S, error) {
		c.Addr = addr
		return listen(c)
	})
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return nil, fmt.Errorf("--http: %w; choose another port, or --http \"\" for none", cause)
	}
	if err != nil {
		return nil, usage("--password-file: %w", err)
	}
	return server, nil
}
