package transport

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func ipOn(device, addr string, primary bool) localIP {
	return newLocalIP(netip.MustParseAddr(addr), net.Interface{Name: device}, primary)
}

func TestLocalIPScope(t *testing.T) {
	t.Parallel()
	for device, want := range map[string]scope{
		"eth0": scopeNetwork, "wlan0": scopeNetwork, "br0": scopeNetwork, "br-lan": scopeNetwork,
		"wg0": scopeTunnel, "utun3": scopeTunnel, "tailscale0": scopeTunnel,
		"docker0": scopeBridge, "br-0123456789ab": scopeBridge, "virbr0": scopeBridge, "vEthernet (WSL)": scopeBridge,
	} {
		if got := ipOn(device, "10.0.0.1", false).scope; got != want {
			t.Errorf("%s has scope %d, want %d", device, got, want)
		}
	}
	if ipOn("veth0", "10.0.0.1", true).scope != scopeNetwork {
		t.Error("the interface of the default route counts as a bridge")
	}
	vpn := net.Interface{Name: "office", Flags: net.FlagPointToPoint}
	if newLocalIP(netip.MustParseAddr("10.0.0.1"), vpn, true).scope != scopeTunnel {
		t.Error("a point-to-point interface does not count as a tunnel")
	}
}

func TestLocalIPOrder(t *testing.T) {
	t.Parallel()
	best := []localIP{
		ipOn("eth2", "11.0.0.1", false), // public
		ipOn("eth0", "192.168.1.2", true),
		ipOn("eth1", "10.0.0.1", false),
		ipOn("eth1", "10.0.0.2", false),
		ipOn("eth0", "2a00::1", false), // public
		ipOn("eth0", "fd00::1", true),
		ipOn("wg0", "10.8.0.1", false),
		ipOn("docker0", "172.17.0.1", false),
		ipOn("lo", "127.0.0.1", false),
		ipOn("lo", "::1", false),
	}
	for i, a := range best {
		for _, b := range best[i+1:] {
			if a.compare(b) >= 0 || b.compare(a) <= 0 {
				t.Errorf("%s is not before %s", a.addr, b.addr)
			}
		}
	}
}

func TestExpandWildcards(t *testing.T) {
	t.Parallel()
	usable, private := expand([]ma.Multiaddr{
		ma.StringCast("/ip4/0.0.0.0/tcp/1"), ma.StringCast("/ip6/::/udp/2/quic-v1"), ma.StringCast("/ip4/10.0.0.1/tcp/3"),
	}, []localIP{
		ipOn("eth0", "10.0.0.1", true), ipOn("eth0", "fd00::1", true), ipOn("wg0", "10.8.0.1", false),
		ipOn("docker0", "172.17.0.1", false), ipOn("lo", "127.0.0.1", false),
	})
	want := []string{"/ip4/10.0.0.1/tcp/1", "/ip6/fd00::1/udp/2/quic-v1", "/ip4/10.8.0.1/tcp/1"}
	if !slices.Equal(Strings(usable), want) {
		t.Errorf("usable: got %v, want %v", usable, want)
	}
	if want := []string{"/ip4/172.17.0.1/tcp/1", "/ip4/127.0.0.1/tcp/1"}; !slices.Equal(Strings(private), want) {
		t.Errorf("private: got %v, want %v", private, want)
	}
}
