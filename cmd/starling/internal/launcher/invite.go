package launcher

import (
	"path"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
)

// InviteCommand returns the command line with which the run's first peer prints an invitation.
func (r *Run) InviteCommand() string {
	p := r.Peers[0]
	file := path.Join(r.place(p).Dir, r.Name, host.ConfigFile)
	if p.local() {
		return hint.Command("invite", "-f", file)
	}
	ssh := "ssh "
	if r.SSHConfig != "" {
		ssh += "-F " + hint.Quote(r.SSHConfig) + " "
	}
	return ssh + "-- " + hint.Quote(p.Destination) + " " + hint.Quote(hint.Quote(p.Program)+" invite -f "+hint.Quote(file))
}
