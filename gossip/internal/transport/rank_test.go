package transport

import (
	"fmt"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func TestRankDialsCapsThousandsOfAddresses(t *testing.T) {
	t.Parallel()
	var addrs []ma.Multiaddr
	for port := range 2500 {
		addrs = append(addrs, ma.StringCast(fmt.Sprintf("/ip4/192.0.2.7/udp/%d/quic-v1", port+1)),
			ma.StringCast(fmt.Sprintf("/ip4/192.0.2.7/tcp/%d", port+1)))
	}
	ranked := rankDials(addrs)
	if len(ranked) != 2*maxDialAddrs {
		t.Fatalf("%d addresses, want %d", len(ranked), 2*maxDialAddrs)
	}
	if first, last := ranked[0], ranked[len(ranked)-1]; IsQUIC(first.Addr) || first.Delay != 0 || last.Delay != quicDelay {
		t.Errorf("the first dial is %v and the last %v", first, last)
	}
}
