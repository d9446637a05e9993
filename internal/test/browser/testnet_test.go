//go:build unix

package browser

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/demo"
	"github.com/starling-ml/starling/testnet/live"
)

const manifest = `
version: 1
name: lab
peers:
  count: 3
  defaults: {compute: {step: 40ms}}
topology: {file: graph.dot}
train: {recipe: quorum, mix: fresh, wait: {quorum: 1}, stop: {time: 10m}}
`

// TestTestnet disturbs a peer from the keyboard, in each runtime.
func TestTestnet(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, runtime := range []string{"virtual", "inproc", "process"} {
		t.Run(runtime, func(t *testing.T) {
			t.Parallel()
			needBrowser(t)
			dir := t.TempDir()
			graph := `graph { a -- b -- "` + hostileName + `" -- a }`
			for name, text := range map[string]string{"lab.yaml": manifest, "graph.dot": graph} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			run := start(t, dir, "testnet", "run", "lab.yaml", "--set", "runtime="+runtime, "--http", "127.0.0.1:0",
				"--real-time")
			page := open(t, run.url())
			page.shows("#charts .card", `^Held-out accuracy mean 0\.\d+ .*average model 0\.\d+`)
			row := "^" + regexp.QuoteMeta(hostileName)

			page.activate("Slow "+hostileName, "Enter")
			page.shows("#peers tbody tr", row+` \w+, slowed 10x [\d,]+ .*\b[34]\d\d ms`)
			page.shows("#graph .link.backup", row+" at a: backup")
			page.shows("#warnings li", "hardly count.* Next step: ")
			if runtime == "inproc" {
				page.checkLooks(t)
			}
			page.activate("Pause "+hostileName, "Enter")
			page.shows("#peers tbody tr", row+" paused")
			page.activate("Resume "+hostileName, "Enter")
			page.shows("#peers tbody tr", row+" (training|straggling)")
			page.activate("Kill "+hostileName, "Enter")
			page.shows("#peers tbody tr", row+" gone")
			page.shows("#graph .link.down", row+" at a: down")
			page.activate("Restart "+hostileName, "Enter")
			page.shows("#totals div", "^Peers training 3 of 3$")
			page.shows("#events tbody tr", " kill perturb.begin$")

			run.signal(os.Interrupt)
			page.shows("#connection", "^the run has ended$")
		})
	}
}

// TestDemo kills a peer from the demo's page. The page keeps the lane after the program has exited.
func TestDemo(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	run := start(t, t.TempDir(), "demo", "--virtual", "--real-time", "--recipe", "auto", "--http", "127.0.0.1:0",
		"--seconds", "600")
	page := open(t, run.url())
	page.shows("#totals div", "^Peers training 8 of 8$")
	page.activate("Kill 5", "Enter")
	page.shows("#peers tbody tr", "^5 gone")
	page.shows("#peers tbody tr", "^3 straggling")

	run.signal(os.Interrupt)
	page.shows("#connection", "^the run has ended$")
	page.activate("Time/step", "Enter")
	page.activate("Time/step", "Enter")
	page.shows("#peers tbody tr:first-child", "^3 straggling")
}

// The page follows the demo from lane to lane, and keeps the curve of the earlier one. The program does not wait for
// its page, so the test runs the lanes itself, and ends each when the page has shown it.
func TestThePageFollowsTheLanesOfTheDemo(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	c := demo.Default()
	c.Runtime = testnet.VirtualTime
	c.Length = 10 * time.Minute
	c.Lanes = []demo.Lane{{Recipe: "dpsgd"}, {Recipe: "auto"}}
	plans, err := c.Plans()
	if err != nil {
		t.Fatal(err)
	}
	server, err := live.Listen(live.Config{Addr: "127.0.0.1:0", RealTime: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)

	endFirst := showRun(t, server, plans[0])
	page := open(t, server.URL())
	page.shows("#charts .card", `^Held-out accuracy .*average model 0\.\d+`)
	endFirst()
	showRun(t, server, plans[1])
	page.shows("header", `\(auto\)`)
	page.shows("#chart-legend li", `\(dpsgd\)$`)
}

// showRun simulates a plan on a dashboard until end is called, or until the test ends.
func showRun(t *testing.T, server *live.Server, plan *testnet.Plan) (end func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		_, err := server.Wrap(testnet.Virtual{}).Run(ctx, plan)
		if err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	end = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(end)
	return end
}
