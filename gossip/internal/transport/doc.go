// Package transport moves packets between libp2p hosts. It does not know which peers belong to the run.
//
// Start with Host (host.go), which selects the libp2p transports and options, and Stream (stream.go), which adds
// packet framing, timeouts and bandwidth limits to a libp2p stream. How a peer is reached is decided in dial.go.
package transport
