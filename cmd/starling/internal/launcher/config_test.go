package launcher

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

func TestConfigOfAPeer(t *testing.T) {
	t.Parallel()
	const id = "12D3KooWJhbFx9ecxBtX893k4s5juGnCu72rpQgQ4fzQfvRWeeX4"
	r := &Run{Name: "1e5", Settings: Settings{Peers: []Peer{
		{Name: "true", Host: Host{Link: "8Mbit"}, Endpoint: host.Endpoint{Port: 4001}},
		{Name: "b", Endpoint: host.Endpoint{ID: id, Port: 4002, Hosts: []string{"lab.example.org", "2001:db8::7"}}},
	}}}
	file := settings.File{Name: "agent.yaml", Text: []byte(r.config(r.Peers[0]))}
	c, _, err := config.Load(settings.Sources{Files: []settings.File{file}})
	if err != nil {
		t.Fatal(err)
	}
	if c.Run != "1e5" || c.Name != "true" || c.Access.KeyFile == "" || c.Train.MinPeers != 2 || c.Train.Goal != "sooner" {
		t.Errorf("got %+v", c)
	}
	if n := c.Network; n.UploadLimit != 1e6 || n.DownloadLimit != 1e6 || !slices.Equal(n.Peers, []string{
		"/dns/lab.example.org/tcp/4002/p2p/" + id, "/dns/lab.example.org/udp/4002/quic-v1/p2p/" + id,
		"/ip6/2001:db8::7/tcp/4002/p2p/" + id, "/ip6/2001:db8::7/udp/4002/quic-v1/p2p/" + id,
	}) {
		t.Errorf("got %+v", n)
	}
}

func TestManagedSettings(t *testing.T) {
	t.Parallel()
	for pair, allowed := range map[string]bool{
		"train.stop.time=1h": true, "network.dead_after=9s": true, "checkpoint.keep=1": true,
		"checkpoint={dir: x}": false, "run=x": false, "observe.http=": false, "train.recipe=none-such": false,
	} {
		r := &Run{Name: "r", Settings: Settings{Set: []string{pair}, Peers: []Peer{{Name: "a"}}}}
		if err := r.checkSettings(); (err == nil) != allowed {
			t.Errorf("%s: got %v", pair, err)
		}
	}
}
