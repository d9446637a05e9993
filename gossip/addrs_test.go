package gossip

import (
	"slices"
	"strings"
	"testing"
)

func TestExpectedAddrs(t *testing.T) {
	t.Parallel()
	listen := []string{"/ip4/127.0.0.1/tcp/1", "/ip4/0.0.0.0/udp/0/quic-v1", "/dns/a/tcp/3", "/ip4/0.0.0.0", "/"}
	if got := ExpectedAddrs(listen); !slices.Equal(got, listen[:1]) {
		t.Errorf("got %v", got)
	}
	got := ExpectedAddrs([]string{"/ip4/0.0.0.0/tcp/2"})
	if len(got) == 0 || strings.Contains(got[0], "/0.0.0.0/") || !strings.HasSuffix(got[0], "/tcp/2") {
		t.Errorf("a wildcard gives %v", got)
	}
}
