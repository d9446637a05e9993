package launcher

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/observe"
)

func TestEachProblemOfAPeerIsPrintedOnce(t *testing.T) {
	t.Parallel()
	var said []string
	f := &follower{views: []*View{{}}, warnings: map[string]bool{}, Launcher: &Launcher{
		Say: func(_, format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)[len(": "):]) },
	}}
	w := &watcher{follower: f, view: f.views[0]}
	w.print(host.Status{Output: []byte(`trainer    connected with 4 parameters
trainer    x has been at one step for 21s; the longest before took 1s (W104)
trainer    x has been at one step for 1m21s; the longest before took 1s (W104)
trainer    python x: exit status 1; it starts again in 1s
trainer    python x: exit status 1; it starts again in 2s
step 7: NaN; nothing was published, rolling back (retries left: 2)
checkpoint step 9 saved in dir
storage    dir cannot sync
`)})
	for _, details := range []string{"/a (3 KB): write x", "/b (2 MB): write y"} {
		w.print(host.Status{State: &observe.State{Warning: "checkpoint failed: no space on " + details}, DiskFull: true})
	}
	want := []string{"x has been", "python x: exit", "step 7: NaN", "dir cannot", "checkpoint failed", "its disk is full"}
	if !slices.EqualFunc(said, want, strings.HasPrefix) || w.view.restarts != 2 {
		t.Errorf("got %q and %d restarts, want %q and 2", said, w.view.restarts, want)
	}
}

func TestTheAgentPrintsWhatTheLauncherLooksFor(t *testing.T) {
	t.Parallel()
	for file, text := range map[string]string{
		"node/internal/worker/external.go":   stallWarning,
		"node/internal/script/supervisor.go": "; it starts again in ",
		"node/blocks.go":                     "rolling back",
		"node/checkpoint/store.go":           "checkpoint failed: ",
		"python/starling/_loops/loop.py":     "this loop took no training step ",
	} {
		source, err := os.ReadFile("../../../../" + file)
		if err != nil || !strings.Contains(string(source), text) {
			t.Errorf("%s does not print %q (%v): change the launcher's pattern too", file, text, err)
		}
	}
}
