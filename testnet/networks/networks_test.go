package networks_test

import (
	"testing"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/networks"
)

// Loading reads a graph file, but not the data.
func TestNetworksNeedNoOtherFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range networks.Names() {
		text, _ := networks.Manifest(name)
		l, err := testnet.Load(settings.Sources{Files: []settings.File{{Name: name, Text: text}}})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if l.Name != name || l.Train.Task.Path != "" {
			t.Errorf("%s has the name %q and reads %q", name, l.Name, l.Train.Task.Path)
		}
	}
}
