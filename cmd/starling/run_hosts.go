package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/internal/charset"
)

// hostFlags are the flags that describe the hosts of `starling run` and `starling run add`.
type hostFlags struct {
	hosts, agents []string
	file          string
	slow, link    []string
	memory        []string
}

// hostOptions lists the flags that set an option of every host.
var hostOptions = [][2]string{
	{"peers", "start `N` peers on this machine or each host; gpus starts one for each free GPU"},
	{"venv", "`DIR` of the Python or conda environment on the hosts"},
	{"dir", "`DIR` for Starling's files on the hosts (default ~/.starling)"},
	{"folder", "train in this `DIR` of the hosts, and do not copy the project"},
}

// maxHostFile bounds the size of a host file.
const maxHostFile = 1 << 20

func (f *hostFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if strings.Contains(err.Error(), "shorthand flag: 'p'") {
			err = fmt.Errorf("%w: %s", err, launcher.PortAdvice)
		}
		return cmd.Root().FlagErrorFunc()(cmd, err)
	})
	flags.StringVar(&f.file, "hostfile", "", "`FILE` with a host and its options on each line")
	for _, option := range hostOptions {
		flags.String(option[0], "", option[1])
	}
	flags.StringArrayVar(&f.slow, "slow", nil, "stretch a peer's steps, as in `peer-2=5`")
	flags.StringArrayVar(&f.link, "link", nil, "limit a peer's link, as in `peer-2=20Mbit`; without a name, all links")
	flags.StringArrayVar(&f.memory, "memory", nil, "limit the frozen weights on a device, as in 6GB or `peer-2=6GB`")
	flags.StringArrayVar(&f.agents, "agent", nil, "`FILE` of starling for hosts of another system")
}

// apply adds the peers and the agents that the flags describe to s.
func (f *hostFlags) apply(cmd *cobra.Command, s *launcher.Settings) error {
	h, before := s.Defaults, len(s.Peers)
	for _, option := range hostOptions {
		if flag := cmd.Flags().Lookup(option[0]); flag.Changed {
			if err := h.SetOption(flag.Name, flag.Value.String()); err != nil {
				return usage("--%w", err)
			}
		}
	}
	if before == 0 {
		s.Defaults = launcher.Host{Venv: h.Venv, Dir: h.Dir, Folder: h.Folder}
	}
	hosts, err := f.list(h)
	if err != nil {
		return usage("%w", err)
	}
	if len(hosts) == 0 {
		return usage("name the hosts, or a number of peers on this machine; see %s --help", commandLine(cmd))
	}
	if s.Peers, err = launcher.AddPeers(s.Peers, hosts); err != nil {
		return usage("%w", err)
	}
	for option, values := range map[string][]string{"slow": f.slow, "link": f.link, "memory": f.memory} {
		for _, value := range values {
			if err := launcher.SetPeerOption(s.Peers[before:], option, value); err != nil {
				return usage("--%s: %w", option, err)
			}
		}
	}
	for _, name := range f.agents {
		if name, err = filepath.Abs(name); err != nil {
			return err
		}
		s.Agents = append(s.Agents, name)
	}
	return nil
}

// list returns the hosts of the file and the command line, whose options default to those of h.
func (f *hostFlags) list(h launcher.Host) (hosts []launcher.Host, err error) {
	if f.file != "" {
		text, err := readHostFile(f.file)
		if err != nil {
			return nil, err
		}
		if hosts, err = launcher.ParseHostFile(f.file, text, h); err != nil {
			return nil, err
		}
	}
	destinations := f.hosts
	if len(hosts)+len(destinations) == 0 && (h.Count > 0 || h.PerGPU) {
		destinations = []string{launcher.Local}
	}
	for _, list := range destinations {
		more, err := launcher.ExpandHosts(list, h)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, more...)
	}
	return hosts, nil
}

func readHostFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxHostFile+1))
	if len(text) > maxHostFile {
		return "", usage("%s has more than 1 MiB, so it is no host file: write one host on each line", name)
	}
	if err == nil {
		text, err = charset.Decode(text)
	}
	if err != nil {
		return "", usage("%s: %w", name, err)
	}
	return string(text), nil
}
