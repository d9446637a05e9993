package main

import (
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/live"
)

// dashboardAddr is where the demo and testnets serve their page. It leaves port 7777 to an agent.
const dashboardAddr = "127.0.0.1:7778"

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
	server, err := f.listen(cmd.Flags().Changed("http"))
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

// listen starts the server. It falls back to a free port if the default one is in use.
func (f *dashboardFlags) listen(chosen bool) (*live.Server, error) {
	if err := observe.CheckAddress(f.Addr, "any"); err != nil {
		return nil, usage("--http %w", err)
	}
	if observe.CheckAddress(f.Addr, f.PasswordFile) != nil {
		return nil, usage("--http %s can be reached from other machines: add --password-file, or listen on 127.0.0.1",
			f.Addr)
	}
	c := f.Config
	server, err := live.Listen(c)
	if _, taken := errors.AsType[*net.OpError](err); taken && !chosen {
		c.Addr = "127.0.0.1:0"
		server, err = live.Listen(c)
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return nil, fmt.Errorf("--http: %w; choose another port, or --http \"\" for none", cause)
	}
	if err != nil {
		return nil, usage("--password-file: %w", err)
	}
	return server, nil
}
