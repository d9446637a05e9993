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

// TestAgents follows a ring of four processes on the page of one, which has no link to the opposite peer.
func TestAgents(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	common := "topology: {graph: ring}\ntrain: {eval_every: 1s}\nworker: {compute: {step: 50ms}}"
	const anyPort = `observe: {http: "127.0.0.1:0"}`
	contact := agent(t, t.TempDir(), "b", common, anyPort, network("3s")).address()
	dir, joins := t.TempDir(), network("3s", contact)
	const password = "correct-horse"
	if err := os.WriteFile(filepath.Join(dir, "password"), []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
	a := agent(t, dir, "a", common, joins, `observe: {http: "127.0.0.1:0", password_file: password}`)
	agent(t, t.TempDir(), hostileName, common, anyPort, joins)
	victim := agent(t, t.TempDir(), "d", common, anyPort, joins)

	host := strings.TrimPrefix(a.url(), "http://")
	page := open(t, "http://starling:"+password+"@"+host)
	page.shows("#totals div", "^Peers training 4 of 4$")
	testkit.Retry(t, "both ends of all four links", func() error {
		links := page.text("#graph .link.averaged")
		return unless(strings.Count(links, ": averaged") == 8, links)
	})
	page.shows("#peers tbody tr", "^"+regexp.QuoteMeta(hostileName)+` \w+ [\d,]+ [\d.]+ 0\.\d+ `) // loss, accuracy
	page.shows("#charts .card", `^Held-out accuracy mean 0\.\d+ \(0\.\d+ to [\d.]+\)`)
	page.changes("#peers tbody td:nth-child(3)")
	page.changes("#charts .readout")
	page.expect(`!document.querySelector("#peers td button")?.checkVisibility()`)
	page.expect(fmt.Sprintf("!document.documentElement.outerHTML.includes(%q)", password))

	page.activate(hostileName, " ")
	page.shows("#links-title", "^Links of "+regexp.QuoteMeta(hostileName)+"$")
	page.shows("#links tbody tr", `^\w averaged direct \d+ %`)
	page.shows("#charts .readout", regexp.QuoteMeta(hostileName)+`: \d`)
	page.expect(`document.images.length === 1`)
	page.checkLooks(t)

	victim.signal(os.Kill)
	page.shows("#peers tbody tr", "^d gone ")
	page.shows("#events tbody tr", " d is gone ")

	a.signal(os.Kill)
	page.shows("#connection", "^connection lost")
	a = agent(t, dir, "a", common, joins, fmt.Sprintf("observe: {http: %q, password_file: password}", host))
	page.shows("#connection", "^live$")
	page.shows("#totals div", "^Peers training 3 of")
	page.changes("#peers tbody td:nth-child(3)")
	page.shows("#peers tbody tr", `^a \(this agent\) \w+ [\d,]+ \d`) // it has a loss, so it has trained
	if events := page.text("#events tbody tr"); strings.Count(events, "run.start") != 1 {
		t.Errorf("the events of both processes are mixed:\n%s", events)
	}
	a.signal(os.Interrupt)
	page.shows("#connection", "^the agent has stopped$")

	url := start(t, dir, "dashboard", "--http", "127.0.0.1:0").url()
	stored := load(t, url)
	stored.checkAtEnd(url)
	stored.shows("#connection", "^the agent has stopped$")
	stored.activate("steps on the horizontal axis", " ")
	stored.activate("Data", "Enter")
	stored.shows("#charts thead tr", "^step lowest")
	stored.shows("#charts tbody tr", `^[\d,]+ `)
}
