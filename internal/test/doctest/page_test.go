package doctest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// page is a Markdown file.
type page struct {
	path string // relative to the root, with slashes
	text string
}

// root is the directory of go.mod.
func root() string { return filepath.Join("..", "..", "..") }

// files returns the sorted paths of the repository's files, without build output and hidden directories other than .ci.
func files(t *testing.T) (all []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root()), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != ".ci" && skipped.MatchString(path.Base(name)):
			return fs.SkipDir
		case d.Type().IsRegular():
			all = append(all, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var skipped = regexp.MustCompile(`^(bin|runs|__pycache__|\..+)$`)

// pages returns all Markdown files.
func pages(t *testing.T) (all []page) {
	t.Helper()
	for _, name := range files(t) {
		if path.Ext(name) == ".md" {
			all = append(all, page{name, read(t, name)})
		}
	}
	return all
}

func exists(name string) bool {
	_, err := os.Stat(filepath.Join(root(), filepath.FromSlash(name)))
	return err == nil
}

// read returns the contents of a file in the repository.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(), filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// command is what a page shows after "$ " in a console block.
type command struct {
	where  string // path:line
	text   string
	sample []string // the output that the page shows
}

// commands parses the console blocks of a page. Other shell blocks are an error, because they do not separate
// commands from output.
func (p page) commands() (list []command, err error) {
	language, fenced := "", false
	for i, line := range strings.Split(p.text, "\n") {
		where := fmt.Sprintf("%s:%d", p.path, i+1)
		if fence, ok := strings.CutPrefix(line, "```"); ok {
			if fenced, language = !fenced, fence; fenced && shells.MatchString(fence) {
				err = errors.Join(err, fmt.Errorf("%s: %s block: use console, and prefix commands with $", where, fence))
			}
			continue
		}
		if !fenced || language != "console" {
			continue
		}
		if text, ok := strings.CutPrefix(line, "$ "); ok {
			text, _, _ = strings.Cut(text, " # ")
			list = append(list, command{where: where, text: strings.TrimSpace(text)})
		} else if n := len(list); n > 0 {
			list[n-1].sample = append(list[n-1].sample, line)
		}
	}
	if fenced {
		err = errors.Join(err, fmt.Errorf("%s: the last block is not closed", p.path))
	}
	return list, err
}

var (
	shells      = regexp.MustCompile(`^(sh|bash|shell|zsh|shell-session|terminal)$`)
	blocks      = regexp.MustCompile("(?ms)^```.*?^```$")
	spans       = regexp.MustCompile("`([^`\n]+)`")
	headings    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
	links       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
)

// prose returns the text outside code blocks.
func (p page) prose() string { return blocks.ReplaceAllString(p.text, "") }

// mentions returns the inline code spans that begin with the given words.
func (p page) mentions(begin string) (list []string) {
	for _, m := range spans.FindAllStringSubmatch(p.prose(), -1) {
		if strings.HasPrefix(m[1], begin+" ") {
			list = append(list, m[1])
		}
	}
	return list
}

// target is the destination of a link within the repository. The path is relative to the root.
type target struct{ path, anchor string }

func (p page) targets() (list []target) {
	for _, m := range links.FindAllStringSubmatch(p.prose(), -1) {
		if name, anchor, _ := strings.Cut(m[1], "#"); !strings.Contains(name, ":") {
			list = append(list, target{path.Join(path.Dir(p.path), cmp.Or(name, path.Base(p.path))), anchor})
		}
	}
	return list
}

// anchors returns the anchors that GitHub gives the page's headings.
func (p page) anchors() (list []string) {
	for _, m := range headings.FindAllStringSubmatch(p.prose(), -1) {
		list = append(list, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return list
}

func TestPageParsing(t *testing.T) {
	t.Parallel()
	p := page{"dir/x.md", "A [link](../a.md#part), [out](https://b.c), [part](#part) and `starling up -f x`.\n" +
		"```\n$ no\n```\n```console\n$ one\nprinted\n\n$ two # why\n```\n```go\n[no](no.md)\n# no\n```\n## A, `b-c`\n"}
	list, err := p.commands()
	if err != nil || len(list) != 2 {
		t.Fatalf("got %q, %v", list, err)
	}
	if list[1].text != "two" {
		t.Errorf("got %+v", list[1])
	}
	if c := list[0]; c.where != "dir/x.md:6" || c.text != "one" || strings.Join(c.sample, "|") != "printed|" {
		t.Errorf("got %+v", c)
	}
	if got := p.targets(); !slices.Equal(got, []target{{"a.md", "part"}, {"dir/x.md", "part"}}) {
		t.Errorf("targets %q", got)
	}
	if got := p.anchors(); !slices.Equal(got, []string{"a-b-c"}) {
		t.Errorf("anchors %q", got)
	}
	if got := p.mentions("starling"); len(got) != 1 || got[0] != "starling up -f x" {
		t.Errorf("mentions %q", got)
	}
	for _, bad := range []string{"```bash\nls\n```\n", "```console\n$ ls\n"} {
		if _, err := (page{"x.md", bad}).commands(); err == nil {
			t.Errorf("no error for %q", bad)
		}
	}
}
