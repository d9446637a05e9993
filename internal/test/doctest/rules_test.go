package doctest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// rule checks the commands that match it. The first match applies, and a command without one runs unchanged.
type rule struct {
	what *regexp.Regexp
	why  string
	try  func(*reader, command) error
}

var rules = []rule{
	{
		regexp.MustCompile(`^git clone `), "needs the network: the URL must match the module path",
		func(r *reader, c command) error {
			return r.shell(root(), `test "https://$(go list -m)" = `+strings.Fields(c.text)[2])
		},
	},
	{
		regexp.MustCompile(`^(\w+=\S+ )*go test `), "would recurse: its packages and tests must exist",
		(*reader).goTest,
	},
	{
		regexp.MustCompile(`^go run \./examples/simulated$`), "deterministic: the output must match the page",
		func(r *reader, c command) error { return (&reader{ctx: r.ctx, dir: root()}).exact(c) },
	},
	{
		regexp.MustCompile(`^make \w`), "takes minutes: the target must exist and have help text",
		(*reader).target,
	},
	{
		regexp.MustCompile(`^\.ci/run \w`), "would recurse: the script must have these parts",
		func(r *reader, c command) error {
			return r.shell(root(), strings.Replace(c.text, ".ci/run", "for part in", 1)+
				`; do grep -q "^$part()" .ci/run || exit; done`)
		},
	},
	{
		regexp.MustCompile(`^` + regexp.QuoteMeta(installation) + `$`), "already run to build the binary",
		func(*reader, command) error { _, err := installed(); return err },
	},
	{
		regexp.MustCompile(`^starling up\b`), "never ends: run on free ports until its first step",
		(*reader).up,
	},
	{
		regexp.MustCompile(`^starling exec\b`), "needs the user's script: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^starling selftest\b`), "needs PyTorch, and python/tests runs it: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^starling status\b`), "needs a running agent: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^starling (invite|join)\b`), "needs a running agent: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^starling events .* --follow$`), "never ends: export once",
		func(r *reader, c command) error { return r.run(strings.TrimSuffix(c.text, " --follow")) },
	},
	{
		regexp.MustCompile(`^pip install (tensorboard|opacus)$`),
		"needs the network: python/tests/current uses the package",
		func(*reader, command) error { return nil },
	},
	{
		regexp.MustCompile(`^tensorboard --logdir \S+$`), "never ends: the folder must hold event files",
		func(r *reader, c command) error {
			return r.run("find " + strings.Fields(c.text)[2] + " -name '*tfevents*' | grep -q .")
		},
	},
	{
		regexp.MustCompile(`^python3 -m venv `), "installing pip is slow: run without it",
		func(r *reader, c command) error {
			if _, err := exec.LookPath("python3"); errors.Is(err, exec.ErrNotFound) {
				return nil
			}
			return r.run(strings.Replace(c.text, " venv ", " venv --without-pip ", 1))
		},
	},
	{
		regexp.MustCompile(`^pip install ("starling-mesh(\[\w+\])? @ )?git\+\S+$`),
		"needs the network: the URL must match the module path",
		func(r *reader, c command) error {
			_, url, _ := strings.Cut(c.text, "git+")
			url, _, _ = strings.Cut(strings.TrimSuffix(url, `"`), "#")
			return r.shell(root(), `test "https://$(go list -m)" = `+url)
		},
	},
	{
		regexp.MustCompile(`^(pip install \./starling_mesh|tar xzf starling)-`),
		"needs a release, which make release-check tests: the version must be the program's",
		func(r *reader, c command) error {
			return r.run(`starling version | grep -F "starling ` + strings.Split(c.text, "-")[1] + ` "`)
		},
	},
	{
		regexp.MustCompile(`^starling model export \S+ \S+/$`), "needs a Hugging Face model: the command must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^python3 -m benchmarks\.`), "needs packages and minutes: the module must exist",
		func(_ *reader, c command) error {
			module := strings.ReplaceAll(strings.Fields(c.text)[2], ".", "/")
			if !exists(module+".py") && !exists(module+"/__main__.py") {
				return errors.New("no such benchmark")
			}
			return nil
		},
	},
	{
		regexp.MustCompile(`^(pip install|python3) \S+`), "needs packages or minutes: the path must exist",
		func(_ *reader, c command) error {
			named, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(c.text, "pip install "), "python3 "), " ")
			_, err := os.Stat(filepath.Join(root(), filepath.FromSlash(named)))
			return err
		},
	},
	{
		regexp.MustCompile(`^starling demo\b`), "real time: run for one second per recipe",
		func(r *reader, c command) error { return r.run(c.text + " --seconds 1") },
	},
	{
		regexp.MustCompile(`^starling testnet run python/examples/`), "needs PyTorch, and its own test runs it: it must load",
		func(r *reader, c command) error {
			return r.shell(root(), strings.Replace(c.text, "starling testnet run", "starling testnet check", 1))
		},
	},
	{
		regexp.MustCompile(`^starling testnet run .*runtime=`), "real time: run for one second",
		func(r *reader, c command) error { return r.run(c.text + " --set train.stop.time=1s --set expect=[]") },
	},
	{
		regexp.MustCompile(`^starling testnet run (dybw-paper|coded)$`),
		"takes minutes: make release-check runs its quick section",
		func(r *reader, c command) error { return r.run(strings.Replace(c.text, " run ", " check ", 1)) },
	},
	{
		regexp.MustCompile(`^starling testnet run repurpose$`), "takes minutes: run its quick form",
		func(r *reader, c command) error { return r.run(c.text + " --quick") },
	},
	{
		regexp.MustCompile(`^starling model (split|predict-part) `),
		"needs a trained model, and split.txtar has one: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
	{
		regexp.MustCompile(`^starling (testnet|topology|report|estimate) `),
		"deterministic: the output must match the page",
		(*reader).exact,
	},
	{
		regexp.MustCompile(`^starling run `), "needs the user's script, and TestTutorial has one: flags must exist",
		func(r *reader, c command) error { return r.checkUsage(c.text) },
	},
}

// ruleOf returns the rule for a command.
func ruleOf(text string) rule {
	if i := slices.IndexFunc(rules, func(r rule) bool { return r.what.MatchString(text) }); i >= 0 {
		return rules[i]
	}
	return rule{why: "run unchanged", try: func(r *reader, c command) error { return r.run(c.text) }}
}

// exact runs a command that must print its sample, where ... stands for any lines.
func (r *reader) exact(c command) error {
	out, err := r.output(c.text)
	if err != nil || len(c.sample) == 0 || runtime.GOARCH != "amd64" {
		return err // other machines may round differently
	}
	want := regexp.QuoteMeta(strings.Join(c.sample, "\n")+"\n") + `\n*`
	want = `\A` + strings.ReplaceAll(want, `\.\.\.`+"\n", `(.*\n)*`) + `\z`
	if !regexp.MustCompile(want).MatchString(out) {
		return fmt.Errorf("it prints\n%s\nand the page says\n%s", out, strings.Join(c.sample, "\n"))
	}
	return nil
}

// ownFlags are the standard flags of go test that do not select tests.
var ownFlags = []string{
	"-short", "-race", "-v", "-count", "-shuffle", "-cpu", "-timeout", "-benchtime", "-benchmem",
	"-fuzztime",
}

// goTest checks that the packages, tests and flags of a go test command exist.
func (r *reader) goTest(c command) error {
	words := strings.Fields(c.text)
	words = words[slices.Index(words, "test")+1:]
	var packages, custom []string
	names := map[string]string{} // patterns by function prefix
	for i := 0; i < len(words); i++ {
		flag, value, given := strings.Cut(words[i], "=")
		begin, named := map[string]string{"-run": "Test", "-bench": "Benchmark", "-fuzz": "Fuzz"}[flag]
		switch {
		case strings.HasPrefix(flag, "./"):
			packages = append(packages, flag)
		case named && !given && i+1 < len(words):
			i++
			names[begin] = words[i]
		case named:
			names[begin] = value
		case slices.Contains(ownFlags, flag):
		case strings.HasPrefix(flag, "-"):
			custom = append(custom, flag[1:])
		}
	}
	sources, err := testSources(packages)
	if err != nil {
		return fmt.Errorf("packages %q: %w", packages, err)
	}
	for begin, pattern := range names {
		if err := declared(sources, begin, strings.Trim(pattern, `'"`)); err != nil {
			return err
		}
	}
	for _, name := range custom {
		imported := name == "rewrite" && bytes.Contains(sources, []byte(`/datadriven"`))
		if !imported && !regexp.MustCompile(`\bflag\.\w+\("`+regexp.QuoteMeta(name)+`"`).Match(sources) {
			return fmt.Errorf("no test defines the flag -%s", name)
		}
	}
	return nil
}

// testSources returns the text of all test files in packages such as ./vec and ./consensus/...
func testSources(packages []string) (sources []byte, err error) {
	for _, p := range packages {
		dir, recursive := strings.CutSuffix(p, "/...")
		top := filepath.Join(root(), dir)
		if err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && path != top && (!recursive || d.Name() == "bin" || d.Name()[0] == '.'):
				return fs.SkipDir
			case strings.HasSuffix(path, "_test.go"):
				text, err := os.ReadFile(path)
				sources = append(sources, text...)
				return err
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	if sources == nil {
		return nil, errors.New("no test files")
	}
	return sources, nil
}

// declared checks that a pattern matches a test, benchmark or fuzz target. It accepts the idioms for none and all.
func declared(sources []byte, begin, pattern string) error {
	if pattern == "^$" || pattern == "." || pattern == "NONE" {
		return nil
	}
	want, err := regexp.Compile(strings.Split(pattern, "/")[0])
	if err != nil {
		return err
	}
	for _, m := range regexp.MustCompile(`\nfunc (`+begin+`\w*)\(`).FindAllSubmatch(sources, -1) {
		if want.Match(m[1]) {
			return nil
		}
	}
	return fmt.Errorf("no %s function matches %q", begin, pattern)
}

// target checks that the targets and variables of a make command exist.
func (r *reader) target(c command) error {
	text, err := os.ReadFile(filepath.Join(root(), "Makefile"))
	if err != nil {
		return err
	}
	for _, word := range strings.Fields(c.text)[1:] {
		wanted := `(?m)^` + regexp.QuoteMeta(word) + `:.* ## `
		if name, _, assigned := strings.Cut(word, "="); assigned {
			wanted = `(?m)^` + regexp.QuoteMeta(name) + ` +\?=`
		}
		if !regexp.MustCompile(wanted).Match(text) {
			return fmt.Errorf("the Makefile has no %s", word)
		}
	}
	if _, err := exec.LookPath("make"); errors.Is(err, exec.ErrNotFound) {
		return nil
	}
	return r.shell(root(), "make -n "+strings.TrimPrefix(c.text, "make "))
}

func TestRules(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	for _, bad := range []string{
		"go test ./nowhere", "go test ./vec -run TestNothingOfThatName", "make tea", "make fuzz TEA=1m", "false",
		"git clone elsewhere", "go test", "go test -bench=NoSuch ./vec", "echo x > nowhere/y",
		"go test ./vec -rewrite", "go test ./consensus -run Survivor", "python3 -m benchmarks.tea",
	} {
		if ruleOf(bad).try(r, command{text: bad}) == nil {
			t.Errorf("no error for %q", bad)
		}
	}
	for _, good := range []string{
		"go test -count=1 ./vec -bench=. -run '^$' -benchmem", "make fuzz FUZZTIME=1m", "true",
		"go test ./wire -rewrite", "go test ./consensus/... -run Survivor",
	} {
		if err := ruleOf(good).try(r, command{text: good}); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
	for _, c := range []struct {
		sample string
		right  bool
	}{{"a\nb", true}, {"a\n...\nc", false}, {"...\nb", true}, {"a", false}, {"a\nb.", false}} {
		err := r.exact(command{text: `printf 'a\nb\n'`, sample: strings.Split(c.sample, "\n")})
		if (err == nil) != c.right {
			t.Errorf("sample %q: %v", c.sample, err)
		}
	}
}
