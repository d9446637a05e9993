//go:build unix

package browser

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// hostileName would open a dialog and request /x if the page treated it as markup.
const hostileName = "<img src=x onerror=alert(1)>"

var (
	shared   string // folder of the program and of the browser's profile
	binary   string
	chromium *Browser
)

// prepare starts the browser and builds the program, for all tests.
var prepare = sync.OnceValue(func() (err error) {
	if chromium, err = Start(filepath.Join(shared, "profile")); err != nil {
		return err
	}
	if binary, err = testkit.BuildStarling(shared); err != nil {
		return err
	}
	return testkit.TrackSources()
})

func TestMain(m *testing.M) {
	var err error
	if shared, err = os.MkdirTemp("", "starling-browser-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(shared)
	testkit.Overlap(4)
	m.Run()
	if chromium != nil {
		_ = chromium.Close() // the tests are over
	}
}

// missing skips a test that lacks a tool, except in CI.
func missing(t testing.TB, err error) {
	t.Helper()
	if os.Getenv("REQUIRE_TOOLS") != "" {
		t.Fatal(err)
	}
	t.Skip(err)
}

func needBrowser(t testing.TB) {
	t.Helper()
	if err := prepare(); errors.Is(err, ErrNotInstalled) {
		missing(t, err)
	} else if err != nil {
		t.Fatal(err)
	}
}

// unless returns an error with the text that a check has seen, unless its condition is met.
func unless(met bool, seen string) error {
	if met {
		return nil
	}
	return fmt.Errorf("last seen:\n%s", seen)
}

// program is a running starling command.
type program struct {
	*exec.Cmd
	t   testing.TB
	log string
}

func start(t testing.TB, dir string, args ...string) *program {
	t.Helper()
	log, err := os.CreateTemp(dir, "output")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	p := &program{Cmd: exec.Command(binary, args...), t: t, log: log.Name()}
	p.Dir, p.Stdout, p.Stderr, p.Env = dir, log, log, append(os.Environ(), "TMPDIR="+dir)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.signal(os.Interrupt) })
	return p
}

// signal sends a signal and waits until the program has exited.
func (p *program) signal(s os.Signal) {
	_, _ = p.Process.Signal(s), p.Wait() // it may have exited already
}

func (p *program) output() string {
	text, _ := os.ReadFile(p.log) // start has created it
	return string(text)
}

// printed waits for a pattern in the output and returns its first match.
func (p *program) printed(pattern string) (match string) {
	p.t.Helper()
	testkit.Retry(p.t, pattern, func() error {
		text := p.output()
		match = regexp.MustCompile(pattern).FindString(text)
		return unless(match != "", text)
	})
	return match
}

func (p *program) url() string { return p.printed(`http://127\.0\.0\.1:\d+\b`) }

// agent starts an agent in a folder. The settings are lines of YAML.
func agent(t testing.TB, dir, name string, settings ...string) *program {
	t.Helper()
	text := fmt.Sprintf("version: 1\nrun: lab\nname: %q\n%s\n", name, strings.Join(settings, "\n"))
	if err := os.WriteFile(filepath.Join(dir, "agent.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, dir, "up")
}

// network returns the settings of an agent on loopback that joins through some addresses.
func network(deadAfter string, peers ...string) string {
	return fmt.Sprintf("network: {listen: [/ip4/127.0.0.1/tcp/0], peers: [%s], dead_after: %s, discovery: {mdns: false}}",
		strings.Join(peers, ", "), deadAfter)
}

func (p *program) address() string { return p.printed(`/ip4/127\.0\.0\.1/tcp/\d+/p2p/\w{52}`) }

// window is a page that fails its test on any error.
type window struct {
	*Page
	t testing.TB
}

// open loads a dashboard and waits until it is live.
func open(t testing.TB, url string) window {
	t.Helper()
	w := load(t, url)
	w.checkAtEnd(url)
	w.shows("#connection", "^live$")
	return w
}

func load(t testing.TB, url string) window {
	t.Helper()
	page, err := chromium.Open(url)
	if err != nil {
		t.Fatal(err)
	}
	w := window{page, t}
	t.Cleanup(func() { _ = page.Close() }) // the test may have closed it
	w.must(w.Emulate(1280, 900, "light"))
	return w
}

// checkAtEnd checks at the end of the test that the page had no error and asked no other host than that of url.
func (w window) checkAtEnd(url string) {
	w.t.Cleanup(func() {
		for _, request := range w.Requests() {
			if host := url[strings.LastIndex(url, "127.0.0.1"):]; !strings.Contains(request+"/", host+"/") {
				w.t.Errorf("the page requested %s", request)
			}
		}
		for _, problem := range w.Problems() {
			w.t.Errorf("the page had a problem: %s", problem)
		}
	})
}

func (w window) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// text returns the visible text of the elements that match a selector, one element on each line.
func (w window) text(selector string) (text string) {
	w.t.Helper()
	script := `[...document.querySelectorAll(%q)].filter((e) => e.checkVisibility())
		.map((e) => (e.innerText ?? e.textContent).replace(/\s+/g, " ").trim()).join("\n")`
	if err := w.Eval(fmt.Sprintf(script, selector), &text); err != nil {
		return err.Error() // the page may be loading
	}
	return text
}

// shows waits until a line of text matches a pattern.
func (w window) shows(selector, pattern string) {
	w.t.Helper()
	testkit.Retry(w.t, selector+" to show "+pattern, func() error {
		text := w.text(selector)
		return unless(regexp.MustCompile("(?m)"+pattern).MatchString(text), text+fmt.Sprint(w.Problems()))
	})
}

// changes waits until a text differs from what it is now.
func (w window) changes(selector string) {
	w.t.Helper()
	before := w.text(selector)
	testkit.Retry(w.t, selector+" to change", func() error { return unless(w.text(selector) != before, before) })
}

// expect checks that a JavaScript expression is true.
func (w window) expect(expression string) {
	w.t.Helper()
	var met bool
	if w.must(w.Eval(expression, &met)); !met {
		w.t.Errorf("false: %s", expression)
	}
}

// activate moves the focus with Tab to the control with a label, and presses a key on it.
func (w window) activate(label, key string) {
	w.t.Helper()
	testkit.Retry(w.t, "the focus to reach "+label, func() error {
		var focused string
		for range 20 {
			w.must(w.Eval(`((e) => e.ariaLabel ?? (e.labels?.[0] ?? e).innerText.trim())(document.activeElement)`, &focused))
			if focused == label {
				return nil
			}
			w.must(w.Press("Tab"))
		}
		return unless(false, w.text("#peers tr"))
	})
	w.must(w.Press(key))
}

// checkLooks checks the page at three widths, and for accessibility in both colour schemes. If SCREENSHOTS
// names a folder, it saves pictures there.
func (w window) checkLooks(t *testing.T) {
	for _, look := range []struct {
		width  int
		scheme string
	}{{360, "dark"}, {768, "light"}, {1280, "light"}} {
		w.must(w.Emulate(look.width, 900, look.scheme))
		w.must(w.Eval("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))", nil))
		w.expect("document.documentElement.scrollWidth <= document.documentElement.clientWidth")
		if look.width != 768 {
			t.Run("axe/"+look.scheme, w.checkAccessibility)
		}
		if dir := os.Getenv("SCREENSHOTS"); dir != "" {
			var height int
			w.must(w.Eval("document.documentElement.scrollHeight", &height))
			w.must(w.Emulate(look.width, height, look.scheme))
			image, err := w.Screenshot()
			w.must(err)
			name := fmt.Sprintf("%s-%d.png", strings.ReplaceAll(t.Name(), "/", "-"), look.width)
			w.must(os.WriteFile(filepath.Join(dir, name), image, 0o644))
		}
	}
}

// checkAccessibility runs all default rules of axe-core.
func (w window) checkAccessibility(t *testing.T) {
	script, err := os.ReadFile("../../../bin/axe.min.js")
	if err != nil {
		missing(t, fmt.Errorf("axe-core is not installed: run .ci/run axe: %w", err))
	}
	var violations []string
	err = w.Eval(string(script)+`
		;axe.run({preload: false}).then((r) => r.violations.map((v) =>
			v.id + ": " + v.nodes.map((n) => n.html + " " + n.failureSummary).join("\n")))`, &violations)
	if err != nil || len(violations) > 0 {
		t.Errorf("%v\n%s", err, strings.Join(violations, "\n"))
	}
}
