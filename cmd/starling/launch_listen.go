package main

import (
	"errors"
	"io"
	"net"
	"slices"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// reservePorts replaces TCP port 0 with a free port, and returns the connections that keep those ports reserved.
func reservePorts(listen []string) (pinned []string, held []io.Closer) {
	pinned = slices.Clone(listen)
	for i, text := range listen {
		addr, err := ma.NewMultiaddr(text)
		if err != nil || len(addr) < 2 || addr[1].Code() != ma.P_TCP || addr[1].Value() != "0" {
			continue
		}
		if reserved, ends, err := reservePort(addr[:2]); err == nil { // otherwise the mesh selects one or reports the error
			pinned[i], held = reserved.Encapsulate(addr[2:]).String(), append(held, ends...)
		}
	}
	return pinned, held
}

// reservePort opens a connection to a free port of this machine and closes the listener. While that connection is
// open, the system does not hand out the port, but a new listener may ask for it, as a restarted server does.
func reservePort(addr ma.Multiaddr) (reserved ma.Multiaddr, ends []io.Closer, err error) {
	listener, err := manet.Listen(addr)
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()
	dialer := manet.Dialer{Dialer: net.Dialer{Timeout: reserveTimeout}}
	client, err := dialer.Dial(listener.Multiaddr())
	if err != nil {
		return nil, nil, err
	}
	server, err := listener.Accept()
	if err != nil {
		return nil, nil, errors.Join(err, client.Close())
	}
	return listener.Multiaddr(), []io.Closer{client, server}, nil
}

// reserveTimeout bounds the wait on a machine whose firewall drops local connections.
const reserveTimeout = time.Second
