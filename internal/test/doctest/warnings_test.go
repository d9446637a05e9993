package doctest

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/warning"
)

// warningReference returns the table of all warnings.
func warningReference() string {
	var b strings.Builder
	b.WriteString("\n| warning | from | cause | next step |\n|---|---|---|---|\n")
	code := regexp.MustCompile(`--[a-z-]+|\b[a-zA-Z]+([._][a-zA-Z]+)+(\(\w*\))?`) // flags, keys and Python names
	row := func(e warning.Entry, quote, from string) {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", quote+e.Key+quote, from,
			code.ReplaceAllString(e.Cause, "`$0`"), code.ReplaceAllString(e.Next, "`$0`"))
	}
	for _, e := range warning.Numbered() {
		if _, running := warning.Find(e.Key); running {
			row(e, "`", "run")
		} else {
			row(e, "`", "configuration")
		}
	}
	for _, e := range warning.Agent() {
		row(e, `"`, "agent")
	}
	for _, e := range warning.Python() {
		row(e, `"`, "script")
	}
	return b.String()
}

// sources returns the files with an extension by name, without tests and without the table of warnings.
func sources(t *testing.T, extension string) map[string]string {
	t.Helper()
	excluded := regexp.MustCompile(`_test\.go$|/(tests|testdata)/|^internal/warning/|^docs/reference/WARNINGS\.md$`)
	all := map[string]string{}
	for _, name := range files(t) {
		if path.Ext(name) == extension && !excluded.MatchString(name) {
			all[name] = read(t, name)
		}
	}
	return all
}

func TestEveryWarningNumberIsInTheTable(t *testing.T) {
	t.Parallel()
	var numbers []string
	for _, e := range warning.Numbered() {
		if len(numbers) > 0 && e.Key <= numbers[len(numbers)-1] {
			t.Errorf("%s is repeated or out of order", e.Key)
		}
		numbers = append(numbers, e.Key)
	}
	number, found := regexp.MustCompile(`\bW\d{3}\b`), 0
	for _, extension := range []string{".go", ".md", ".yaml"} {
		for name, text := range sources(t, extension) {
			for _, used := range number.FindAllString(text, -1) {
				if found++; !slices.Contains(numbers, used) {
					t.Errorf("%s uses %s: add it to internal/warning/numbered.go, and run make generate", name, used)
				}
			}
		}
	}
	if found == 0 {
		t.Error("no file uses a warning's number")
	}
}

func TestUnnumberedWarningsOfTheAgentExist(t *testing.T) {
	t.Parallel()
	var code strings.Builder
	for _, text := range sources(t, ".go") {
		code.WriteString(text)
	}
	for _, e := range warning.Agent() {
		if !strings.Contains(code.String(), e.Key) {
			t.Errorf("the agent never prints %q: correct internal/warning/unnumbered.go", e.Key)
		}
	}
}

func TestPythonWarningsMatchTheTable(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`\blog\.warning\(((?:\s*(?:"[^"\n]*"|'[^'\n]*'))*)`)
	joint := regexp.MustCompile(`["']\s*\n\s*["']`) // between the lines of one literal
	logged := map[string]bool{}
	for name, text := range sources(t, ".py") {
		if !strings.HasPrefix(name, "python/starling/") {
			continue
		}
		for _, match := range call.FindAllStringSubmatch(text, -1) {
			message, listed := strings.TrimSpace(joint.ReplaceAllString(match[1], "")), false
			for _, e := range warning.Python() {
				if strings.Contains(message, e.Key) {
					logged[e.Key], listed = true, true
				}
			}
			if !listed {
				t.Errorf("%s logs %s: add it to internal/warning/unnumbered.go, and run make generate", name, message)
			}
		}
	}
	for _, e := range warning.Python() {
		if !logged[e.Key] {
			t.Errorf("the Python package never logs %q: correct internal/warning/unnumbered.go", e.Key)
		}
	}
}
