// Package gossip connects a peer to the other members of a run over libp2p, and carries consensus messages between
// neighbours. Call [Open], choose neighbours with [Mesh.SetNeighbours], and read [Mesh.Events] in one goroutine.
//
// # Guarantees
//
//   - Each Up of a peer is followed by exactly one Down before its next Up. The peer's Inbound, Delivered and
//     Undelivered events lie between the two, except that a bulk message sent to a peer that is down is Undelivered
//     at once.
//   - Each bulk message (an estimate, or a fragment with data) passed to Send gets exactly one Delivered or
//     Undelivered. Other messages arrive unless the link goes down. They may overtake bulk messages, but
//     each of the two kinds stays in order.
//   - Except for those that say so and Close, no method blocks on the network or on the reader of Events.
//   - Memory stays bounded if that reader is slow. A neighbour's replaceable estimates replace each other; its other
//     messages fill a bounded queue and then apply back-pressure to that neighbour.
//
// # Layout
//
// Mesh.start in mesh.go assembles these packages. Each imports only packages listed before it.
//
//	internal/transport    libp2p host, dialling, packet streams, bandwidth limits
//	internal/identity     signed member records
//	internal/admission    handshake, run key, pending connections, rate limits, bans
//	internal/membership   contacts, member table, control topic, failure detection
//	internal/reach        relays, hole punching, tests of the public address
//	internal/transfer     state transfer to joining peers
//
// This package holds the API and the links between neighbours. A link (link.go) has one session at a time
// (session.go), which writes from an outbox (send.go) and reads into the event queue (receive.go). A relayed session
// continues on a direct connection when there is one (move.go).
//
// A new transport belongs in transport, and NAT traversal in reach. A new protocol is a package like transfer, which
// gets its streams from admission. docs/reference/PROTOCOL.md specifies the wire protocol.
package gossip
