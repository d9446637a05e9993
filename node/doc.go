// Package node runs one real peer: it connects the core to libp2p, a trainer, a disk and a clock.
package node
