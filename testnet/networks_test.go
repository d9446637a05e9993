package testnet_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

// open loads a manifest file.
func open(t *testing.T, path string, set ...string) *testnet.Loaded {
	t.Helper()
	files, err := settings.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	l, err := testnet.Load(settings.Sources{Files: files, Set: set})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

var virtual = map[testnet.RuntimeName]testnet.Runtime{testnet.VirtualTime: testnet.Virtual{}}

// Every shipped manifest is valid for every runtime, and the short ones meet their expectations.
func TestNetworks(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("networks/*.yaml")
	if err != nil || len(paths) < 6 {
		t.Fatal(paths, err)
	}
	onlyOpened := testkit.Scale([]string{"exponential-32", "real-vs-virtual", "torus-16", "pooled", "star-9"}, nil)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			// The cost of mixing, and very slow or lossy links, are simulated only.
			isReal := !bytes.Contains(text, []byte("mixing:")) && !bytes.Contains(text, []byte("link:"))
			if isReal || filepath.Base(path) == "batches.yaml" {
				open(t, path, "runtime=inproc")
				open(t, path, "runtime=process")
			}
			l := open(t, path, "output.keep=none")
			if l.Quick != nil || l.Name == "thousand" { // too long for a test: make release-check runs them
				return
			}
			if testing.Short() || testkit.Race || slices.Contains(onlyOpened, l.Name) {
				return
			}
			if w := l.Document.Warnings(); len(w) > 0 {
				t.Logf("warnings: %v", w)
			}
			s, _, err := testnet.Job{Manifest: l, Runtimes: virtual}.Run(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range s.Expectations {
				t.Log(v.OK, v.Text)
				if !v.OK {
					t.Error(v.Text)
				}
			}
			if testing.Verbose() {
				_ = s.WriteTable(os.Stderr, testnet.Style{Repeat: l.Repeat})
			}
		})
	}
}
