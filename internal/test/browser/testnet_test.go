//go:build unix

package browser

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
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

// TestDemo checks that the page follows the demo from lane to lane, and keeps the last one after the program has
// exited.
func TestDemo(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	// The demo does not wait for its page. If a busy machine misses it, the test repeats it with longer lanes.
	var page window
	for seconds, killed := 6, false; !killed; seconds *= 2 {
		if seconds > 24 {
			t.Fatal("the demo reported no kill from the page")
		}
		page, killed = killInDemo(t, seconds)
	}
	page.shows("#connection", "^the run has ended$")
	page.shows("#chart-legend li", `\((dpsgd|auto)\)$`)
	page.shows("#peers tbody tr", "^3 straggling")
	page.activate("Time/step", "Enter")
	page.activate("Time/step", "Enter")
	page.shows("#peers tbody tr:first-child", "^3 straggling")
}

// killInDemo runs a demo of two lanes to its end, and tries to kill a peer from the page. It reports whether it could.
func killInDemo(t *testing.T, seconds int) (page window, killed bool) {
	demo := start(t, t.TempDir(), "demo", "--virtual", "--real-time", "--recipe", "dpsgd,auto", "--http", "127.0.0.1:0",
		"--seconds", strconv.Itoa(seconds))
	const verdict = `not comparable|the same seed`
	page = load(t, demo.url())
	testkit.Retry(t, "eight peers or the end", func() error {
		totals := page.text("#totals div")
		if strings.Contains(totals, "Peers training 8 of 8") {
			return page.Eval(`document.querySelector("[aria-label='Kill 5']")?.click()`, nil)
		}
		return unless(regexp.MustCompile(verdict).MatchString(demo.output()), totals)
	})
	if demo.printed(verdict) != "not comparable" {
		t.Logf("the page missed lanes of %d s", seconds)
		return page, false
	}
	page.checkAtEnd(demo.url())
	return page, true
}
