//go:build unix

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// TestSites reads the scores of three sites, of which one has too few held-out rows to reveal any.
func TestSites(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	const hostileClass = "=<img src=x onerror=alert(1)>"
	dirs := map[string]string{}
	site := func(name string, rows int, peers ...string) *program {
		dirs[name] = t.TempDir()
		lines := []string{"x,y"}
		for i := range rows {
			lines = append(lines, fmt.Sprint(i%2, ",", []string{"plain", hostileClass}[i%2]))
		}
		if err := os.WriteFile(filepath.Join(dirs[name], "t.csv"), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		return agent(t, dirs[name], name, `observe: {http: "127.0.0.1:0"}`, network("5s", peers...),
			"train: {eval_every: 1s, balance: samples, task: {dataset: csv, path: t.csv, label: y, model: softmax}}",
			"worker: {compute: {step: 20ms}}")
	}
	a := site("a", 400)
	site(hostileName, 200, a.address())
	site("c", 40, a.address())

	page := open(t, a.url())
	page.shows("#sites tbody tr", `^All sites 120 1\.000 0\.\d+$`)
	page.shows("#sites tbody tr", "^"+regexp.QuoteMeta(hostileName)+` 40 1\.000 `)
	page.shows("#sites tbody tr", "^c withheld - -$")
	page.shows("#classes tbody tr", "^"+regexp.QuoteMeta(hostileClass)+` \d+ 1\.000$`)
	page.shows("#totals div", `^Accuracy, all sites 1\.000$`)
	page.shows("#peers tbody tr", `^c \w+ [\d,]+ [\d.]+ - `) // a loss, and no accuracy
	page.expect(`document.images.length === 1`)
	page.checkLooks(t)

	a.signal(os.Interrupt)
	page.shows("#connection", "^the agent has stopped$")
	stored := load(t, start(t, dirs["a"], "dashboard", "--http", "127.0.0.1:0").url())
	stored.shows("#sites tbody tr", `^a 80 1\.000 `)
}
