package launcher

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// localise adapts the peers on this machine, which users list among their hosts.
func localise(ctx context.Context, s Settings) Settings {
	s.Peers = slices.Clone(s.Peers)
	for i, p := range s.Peers {
		if namesThisMachine(ctx, s, p.Destination) { // it may have no sshd
			s.Peers[i].Destination = Local
		}
	}
	venv, _ := host.Absolute(s.Defaults.Venv) // Stat fails if that does
	if _, err := os.Stat(venv); err == nil || !s.hasRemote() {
		return s
	}
	for i, p := range s.Peers {
		if p.local() && p.Venv == s.Defaults.Venv { // --venv is meant for the others; this machine has the user's shell
			s.Peers[i].Venv = ""
		}
	}
	return s
}

// namesThisMachine reports whether a destination is this machine's name, and ssh would not lead it elsewhere.
func namesThisMachine(ctx context.Context, s Settings, destination string) bool {
	own, _ := os.Hostname() // no destination is empty
	short, _, _ := strings.Cut(own, ".")
	return (strings.EqualFold(destination, own) || strings.EqualFold(destination, short)) &&
		strings.EqualFold((&Run{Settings: s}).hostName(ctx, destination), destination)
}
