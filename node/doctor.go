package node

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/wire"
)

// DoctorPath is where an agent serves a gossip.Diagnosis as JSON.
const DoctorPath = "/api/v1/doctor"

func (n *Node) serveDoctor(w http.ResponseWriter, r *http.Request) {
	diagnosis, err := n.mesh.Diagnose(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(diagnosis) //nolint:errcheck,errchkjson // fails only if the client has gone
}

// CheckPeers tries to reach the configured and remembered peers of an agent that is not running. It writes no file.
func CheckPeers(ctx context.Context, c *Config) (gossip.Diagnosis, error) {
	access, err := loadAccess(c.Access)
	if err != nil {
		return gossip.Diagnosis{}, configError{err}
	}
	return gossip.CheckPeers(ctx, gossip.Config{
		Access: access, Hello: wire.Hello{RunName: c.Run}, Peers: c.Network.Peers, AddressBook: c.AddressBookPath(),
	})
}
