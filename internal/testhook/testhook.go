// Package testhook lets tests replace what the public API does not expose. Only tests set its variables.
package testhook

import "github.com/libp2p/go-libp2p/p2p/transport/quicreuse"

// QUICOptions is nil, or is called for each mesh that opens. Its options put the mesh on a simulated network. A test
// that sets it must not run in parallel with others.
var QUICOptions func() []quicreuse.Option
