package launcher

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// config returns the agent.yaml of a peer. Its values are JSON, which YAML includes.
func (r *Run) config(p Peer) string {
	contacts := []string{}
	for _, e := range r.contacts(p) {
		for _, a := range e.Addresses() {
			kind := "dns"
			if ip := net.ParseIP(a.Host); ip.To4() != nil {
				kind = "ip4"
			} else if ip != nil {
				kind = "ip6"
			}
			contacts = append(contacts, fmt.Sprintf("/%s/%s/tcp/%d/p2p/%s", kind, a.Host, a.Port, e.ID))
			if !r.Loopback {
				contacts = append(contacts, fmt.Sprintf("/%s/%s/udp/%d/quic-v1/p2p/%s", kind, a.Host, a.Port, e.ID))
			}
		}
	}
	for _, t := range p.Tunnels {
		if to, err := r.Peer(t.To); err == nil {
			contacts = append(contacts, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%s", t.Port, to.Endpoint.ID))
		}
	}
	type section = map[string]any
	network := section{
		"listen": host.Listen(p.Endpoint.Port, r.Loopback), "peers": contacts, "discovery": section{"mdns": !r.Loopback},
	}
	if p.Link != "" {
		network["upload_limit"], network["download_limit"] = p.Link, p.Link
	}
	train := section{"goal": "sooner", "min_peers": len(r.Peers), "compress": r.Compress}
	config := section{
		"version": 1, "run": r.Name, "name": p.Name, "network": network,
		"identity":   section{"key_file": host.IdentityFile},
		"access":     section{"key_file": host.RunKeyFile},
		"train":      train,
		"checkpoint": section{"dir": host.CheckpointsDir},
		"observe":    section{"http": "127.0.0.1:0"},
	}
	if !r.Began.IsZero() {
		config["worker"] = section{"speakers": names(r.Peers)}
	}
	if r.Shares {
		train["batches"] = "auto"
	}
	if r.FullGraph {
		config["topology"] = section{"graph": "full"}
	}
	text, _ := json.MarshalIndent(config, "", "  ") //nolint:errchkjson // all values have plain types
	return "# starling run writes this file at each start.\n" + string(text) + "\n"
}

// minPeers returns the number of peers that the user's train.min_peers awaits, or 0 if the user has set none.
func (r *Run) minPeers() (n int) {
	for _, pair := range r.Set {
		if value, ok := strings.CutPrefix(pair, "train.min_peers="); ok {
			given, _ := strconv.Atoi(strings.TrimSpace(value)) // checkSettings has accepted it
			n = max(given, 1)
		}
	}
	return n
}

// managed lists the settings on which the launcher relies.
var managed = []string{
	"run", "name", "identity.key_file", "access.key_file", "network.listen", "network.peers", "worker.kind",
	"worker.command", "worker.socket", "checkpoint.dir", "observe.http", "observe.password_file",
}

// checkSettings checks each peer's configuration before any host sees it.
func (r *Run) checkSettings() error {
	for _, pair := range r.Set {
		key, _, _ := strings.Cut(pair, "=")
		if slices.ContainsFunc(managed, func(own string) bool { return strings.HasPrefix(own+".", key+".") }) {
			return fmt.Errorf("--set %s: starling run sets this key or one below it: leave it out", key)
		}
	}
	for _, p := range r.Peers {
		if _, err := r.load(p); err != nil {
			return err
		}
	}
	return nil
}

// load returns the configuration of a peer with the user's settings, and without the other peers.
func (r *Run) load(p Peer) (*config.Config, error) {
	sources := settings.Sources{Set: r.Set}
	if p.Link != "" { // so that an error names the option, and not a file that the user has never seen
		sources.Overrides = []settings.Override{{Origin: "link of " + p.Name, Path: "network.upload_limit", Value: p.Link}}
	}
	p.Link = ""
	alone := &Run{Name: r.Name, Settings: Settings{Peers: []Peer{p}}, Shares: r.Shares, FullGraph: r.FullGraph}
	sources.Files = []settings.File{{Name: p.Name, Text: []byte(alone.config(p))}}
	c, _, err := config.Load(sources)
	return c, err
}
