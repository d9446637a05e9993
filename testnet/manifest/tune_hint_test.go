package manifest

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/settings"
)

func TestTunedKeyOutsideKeysNamesItsPlace(t *testing.T) {
	t.Parallel()
	for _, tune := range []string{"{train.lr: [0.1, 0.2]}", "{train: {lr: [0.1, 0.2]}}"} {
		text := "version: 1\nname: a\npeers: {count: 2}\ntrain: {stop: {time: 1s}}\ntune: " + tune + "\n"
		_, err := Load(settings.Sources{Files: []settings.File{{Name: "a.yaml", Text: []byte(text)}}})
		if err == nil || !strings.Contains(err.Error(), "put it under tune.keys") {
			t.Errorf("tune: %s: error %v, want one that names tune.keys", tune, err)
		}
	}
}
