// Package identity signs and verifies member records: a peer's name, addresses and liveness counter.
//
// Start with Record. Handshakes carry records directly, and membership forwards them from peer to peer.
package identity
