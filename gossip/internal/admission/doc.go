// Package admission decides which peers may use a mesh's protocols, and how often.
//
// A peer passes these checks, in order:
//
//  1. Gater refuses banned peers and bounds the connections that await a handshake (gater.go, pending.go).
//  2. On every stream, both sides prove the run key and check the allow list (authenticate.go), then compare their
//     hellos (handshake.go). A peer that was banned after it connected gets no answer.
//  3. Rate limits apply to an admitted peer (ratelimit.go), and invalid packets lead to a ban (bans.go).
//
// Start with Controller. Every protocol gets its streams from Controller.Serve and Controller.OpenStream, or, if
// its peers may not have a model yet, from their counterparts in early.go.
package admission
