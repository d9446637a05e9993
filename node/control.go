package node

import (
	"net/http"
	"net/url"
	"strconv"
)

// HTTP routes by which a testnet controls an agent process. They require testnet.control.
const (
	// ComputePath takes POST ?factor=10, which makes local steps ten times longer.
	ComputePath = "/api/v1/testnet/compute"
	// AttackPath takes POST ?kind=sign-flip, which calls Node.Attack.
	AttackPath = "/api/v1/testnet/attack"
	// StandingPath answers GET with the output of Standing.Write.
	StandingPath = "/api/v1/testnet/standing"
)

// handleControl registers the testnet's routes.
func (n *Node) handleControl() {
	n.server.Handle("POST "+ComputePath, controlHandler(func(query url.Values) error {
		factor, err := strconv.ParseFloat(query.Get("factor"), 64)
		if err != nil {
			return err
		}
		return n.Slow(factor)
	}))
	n.server.Handle("POST "+AttackPath, controlHandler(func(query url.Values) error { return n.Attack(query.Get("kind")) }))
	n.server.Handle("GET "+StandingPath, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		n.Standing().Write(w) //nolint:errcheck // the client is gone
	}))
}

// controlHandler calls do with the query and answers 400 if it fails.
func controlHandler(do func(query url.Values) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := do(r.URL.Query()); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
}
