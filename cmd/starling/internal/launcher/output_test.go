package launcher

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

func TestAnExportReplacesOnlyItsOwnEarlierVersion(t *testing.T) {
	t.Parallel()
	l, r := &Launcher{Root: t.TempDir()}, &Run{Final: "final", Written: map[string]string{}}
	write := func(name, text string) {
		name = l.resolve(name)
		if os.MkdirAll(filepath.Dir(name), 0o700) != nil || os.WriteFile(name, []byte(text), 0o600) != nil {
			t.Fatalf("cannot write %s", name)
		}
	}
	file, folder := host.Delivery{Kind: ".npz"}, host.Delivery{Kind: "/", Files: []project.File{{Path: "a"}, {Path: "b"}}}
	check := func(hash string, wanted Wanted, d host.Delivery, want string) {
		t.Helper()
		from := View{Peer: Peer{Name: "gpu1"}, Status: host.Status{Saved: host.Saved{Hash: hash}}}
		if got := l.outputName(r, from, wanted, d); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for _, name := range append(modelFiles("model/", folder), "model.npz") {
		write(name, "")
		r.Written[name] = l.stamp(name)
	}
	write("model/notes", "")
	check("final", Wanted{}, file, "model.npz")
	check("final", Wanted{}, folder, "model/")
	check("stale", Wanted{}, file, "model-gpu1.npz")

	write("model.npz", "the user's")
	write("model/b", "edited")
	check("final", Wanted{}, file, "model-2.npz")
	check("final", Wanted{}, folder, "model-2/")
	if got := l.relative(r.Written); !slices.Equal(got, []string{"model/a"}) {
		t.Errorf("the copy leaves out %s", got)
	}

	r.Output = "tuned.npz"
	check("final", Wanted{}, file, "tuned.npz")
	check("final", Wanted{OnePeer: true}, file, "model-gpu1.npz")
	check("final", Wanted{Average: "ema"}, file, "model-ema.npz")
	check("stale", Wanted{Output: "x.npz"}, file, "x.npz")
}

func TestAnOutputThatCannotBeWrittenIsRefusedFirst(t *testing.T) {
	t.Parallel()
	l := &Launcher{Root: t.TempDir()}
	outputs := []string{"absent/x.npz"}
	if runtime.GOOS == "linux" { // where not even root can write
		outputs = append(outputs, "/proc/x.npz", "/proc/")
	}
	for _, output := range outputs {
		err := l.Fetch(t.Context(), &Run{}, nil, Wanted{Output: output})
		if err == nil || !strings.HasPrefix(err.Error(), "--output "+output) {
			t.Errorf("%s: got %v", output, err)
		}
	}
}
