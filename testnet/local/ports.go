package local

import (
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"
)

// The range lies below the ephemeral ports, so that a restarted peer finds its port free.
const (
	lowPort  = 10_000
	portSpan = 22_000
)

// cursor rotates through the range so that networks in one process get different ports. Its arbitrary start makes
// collisions with other processes unlikely.
var cursor atomic.Int64

func init() { cursor.Store(time.Now().UnixNano() / int64(time.Microsecond) % portSpan) }

// freePorts returns count unused TCP ports on loopback.
func freePorts(count int) ([]int, error) {
	var ports []int
	for range portSpan {
		if len(ports) == count {
			return ports, nil
		}
		port := lowPort + int(cursor.Add(1)%portSpan)
		listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			continue
		}
		if err := listener.Close(); err != nil {
			return nil, fmt.Errorf("try port %d: %w", port, err)
		}
		ports = append(ports, port)
	}
	return nil, fmt.Errorf("only %d of %d ports from %d to %d on 127.0.0.1 are free",
		len(ports), count, lowPort, lowPort+portSpan-1)
}
