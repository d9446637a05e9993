package main

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// listenAddr is a multiaddr such as /ip4/0.0.0.0/udp/4001/quic-v1.
type listenAddr struct {
	ip        netip.Addr
	transport string
	port      string
	rest      []string
}

func parseListen(text string) (a listenAddr, ok bool) {
	parts := strings.Split(text, "/")
	if len(parts) < 5 {
		return a, false
	}
	ip, err := netip.ParseAddr(parts[2])
	return listenAddr{ip, parts[3], parts[4], parts[5:]}, err == nil
}

// version returns 4 or 6.
func (a listenAddr) version() string {
	if a.ip.Is4() {
		return "4"
	}
	return "6"
}

// String returns the multiaddr.
func (a listenAddr) String() string {
	return strings.Join(append([]string{"/ip" + a.version(), a.ip.String(), a.transport, a.port}, a.rest...), "/")
}

// reservePorts replaces TCP port 0 with a free port, and returns the connections that keep those ports reserved.
func reservePorts(listen []string) (pinned []string, held []io.Closer) {
	pinned = slices.Clone(listen)
	for i, text := range listen {
		a, ok := parseListen(text)
		if !ok || a.transport != "tcp" || a.port != "0" {
			continue
		}
		if port, ends, err := reservePort(a); err == nil { // otherwise the mesh selects a port or reports the error
			a.port = strconv.Itoa(port)
			pinned[i], held = a.String(), append(held, ends...)
		}
	}
	return pinned, held
}

// reservePort opens a connection to a free port of this machine and closes the listener. While that connection is
// open, the system does not hand out the port, but a new listener may ask for it, as a restarted server does.
func reservePort(a listenAddr) (port int, ends []io.Closer, err error) {
	network := "tcp" + a.version()
	listener, err := net.ListenTCP(network, &net.TCPAddr{IP: a.ip.AsSlice()})
	if err != nil {
		return 0, nil, err
	}
	defer listener.Close()
	client, err := net.DialTimeout(network, listener.Addr().String(), reserveTimeout)
	if err != nil {
		return 0, nil, err
	}
	server, err := listener.Accept()
	if err != nil {
		return 0, nil, errors.Join(err, client.Close())
	}
	own, err := netip.ParseAddrPort(listener.Addr().String())
	return int(own.Port()), []io.Closer{client, server}, err
}

// reserveTimeout bounds the wait on a machine whose firewall drops local connections.
const reserveTimeout = time.Second

// interfaceIPs returns the addresses of the interfaces that are running.
func interfaceIPs() []netip.Addr {
	var ips []netip.Addr
	interfaces, _ := net.Interfaces() // without them, only explicit addresses remain
	for _, device := range interfaces {
		addrs, _ := device.Addrs()
		for _, addr := range addrs {
			if prefix, err := netip.ParsePrefix(addr.String()); err == nil && device.Flags&net.FlagRunning != 0 {
				ips = append(ips, prefix.Addr())
			}
		}
	}
	return ips
}

// dialable returns the addresses at which listeners with a known port can be dialled, public ones first. A wildcard
// stands for the machine's addresses, or for loopback if it has no others.
func dialable(listen []string, ips []netip.Addr) []string {
	usable := netip.Addr.IsLoopback
	if slices.ContainsFunc(ips, netip.Addr.IsGlobalUnicast) {
		usable = netip.Addr.IsGlobalUnicast
	}
	var public, private []string
	for _, text := range listen {
		a, ok := parseListen(text)
		if !ok || a.port == "0" {
			continue
		}
		hosts := []netip.Addr{a.ip}
		if a.ip.IsUnspecified() {
			hosts = slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool {
				return !usable(ip) || ip.Is4() != a.ip.Is4()
			})
		}
		for _, host := range hosts {
			if a.ip = host; isPublic(a.String()) {
				public = append(public, a.String())
			} else {
				private = append(private, a.String())
			}
		}
	}
	return append(public, private...)
}
