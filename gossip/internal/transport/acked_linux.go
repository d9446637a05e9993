package transport

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// lastAck returns the Clock value at which the peer last acknowledged part of a write that is still in flight, or 0.
// Behind a long queue on a slow uplink, these acknowledgements can be all that arrives for many seconds.
func (s *batchSocket) lastAck() (at int64) {
	c, ok := s.Conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0
	}
	raw.Control(func(fd uintptr) { //nolint:errcheck // fails only if the socket is closed
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Unacked > 1 {
			at = Clock() - int64(time.Duration(info.Last_ack_recv)*time.Millisecond)
		}
	})
	return at
}
