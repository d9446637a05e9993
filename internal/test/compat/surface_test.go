package compat

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// missing returns the lines of surface.txt that are of the given kinds and not in current.
func missing(t *testing.T, current []string, kinds ...string) []string {
	t.Helper()
	var gone []string
	for _, kind := range kinds {
		released := matches(`(?m)^(`+kind+` .*)`, recorded(t, "surface.txt"))
		if len(released) == 0 {
			t.Fatalf("surface.txt lists no %s", kind)
		}
		gone = append(gone, slices.DeleteFunc(released, func(s string) bool { return slices.Contains(current, s) })...)
	}
	return gone
}

func checkSurface(t *testing.T, current []string, kinds ...string) {
	t.Helper()
	for _, line := range missing(t, current, kinds...) {
		t.Errorf("released, but missing: %s", line)
	}
}

// matches returns the first group of every match.
func matches(pattern, text string) (groups []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}

// commands lists the flags and subcommands of a command, recursively. The name is empty or ends with a space.
func commands(t *testing.T, name string) (found []string) {
	t.Helper()
	usage, flags, _ := strings.Cut(output(t, starling(t, ".", strings.Fields(name+"--help")...)), "\nFlags:")
	for _, flag := range matches(`(?m)^  (?:-\w,|   ) (--[\w-]+)`, flags) {
		found = append(found, "flag "+name+flag)
	}
	for _, shorthand := range matches(`(?m)^  (-\w, --[\w-]+)`, flags) {
		found = append(found, "flag "+name+shorthand)
	}
	_, list, _ := strings.Cut(usage, "Available Commands:")
	for _, sub := range matches(`(?m)^  (\S+)`, list) {
		found = append(append(found, "command "+name+sub), commands(t, name+sub+" ")...)
	}
	return found
}

func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	checkSurface(t, commands(t, ""), "command", "flag")
}

type object = map[string]any

// keys lists the paths that a JSON schema describes. Open holds the definitions that are being expanded.
func keys(node any, defs object, prefix string, open []string) (found []string) {
	schema, ok := node.(object)
	if !ok {
		return nil
	}
	if ref, ok := schema["$ref"].(string); ok && !slices.Contains(open, ref) {
		return keys(defs[path.Base(ref)], defs, prefix, append(open, ref))
	}
	properties, _ := schema["properties"].(object)
	for name, child := range properties {
		found = append(append(found, prefix+name), keys(child, defs, prefix+name+".", open)...)
	}
	for _, keyword := range []string{"items", "additionalProperties"} {
		found = append(found, keys(schema[keyword], defs, prefix+"[].", open)...)
	}
	for _, keyword := range []string{"oneOf", "anyOf", "allOf"} {
		choices, _ := schema[keyword].([]any)
		for _, choice := range choices {
			found = append(found, keys(choice, defs, prefix, open)...)
		}
	}
	return found
}

func TestConfigurationKeys(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"agent", "testnet"} {
		schema := decode[object](t, output(t, starling(t, ".", "config", "schema", kind)))
		defs, _ := schema["$defs"].(object)
		checkSurface(t, keys(schema, defs, "key "+kind+" ", nil), "key "+kind)
	}
}

func TestRecipes(t *testing.T) {
	t.Parallel()
	type list struct{ Recipes []struct{ Name string } }
	var found []string
	for _, recipe := range decode[list](t, output(t, starling(t, ".", "recipes", "--json"))).Recipes {
		found = append(found, "recipe "+recipe.Name)
	}
	checkSurface(t, found, "recipe")
}

func TestPythonNames(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	names := command(t, ".", testkit.Python(t, "ast"), "testdata/names.py", root+"/python/starling")
	checkSurface(t, lines(output(t, names)), "python")
}

// TestPythonModulesImport accepts a module that fails only for lack of the library that it integrates.
func TestPythonModulesImport(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	modules := lines(read(t, "testdata", second, "python-modules.txt") + read(t, "testdata", third, "python-modules.txt"))
	cmd := command(t, ".", testkit.Python(t, "torch"), append([]string{"-B", "testdata/imports.py"}, modules...)...)
	cmd.Env = pythonEnv(t)
	run(t, cmd)
}

// serve starts an agent that runs until the test ends, and returns its HTTP address.
func serve(t *testing.T) string {
	t.Helper()
	cmd := agent(t, stored(t, first, "digits"), "up", "--set=worker.compute.step=20ms", "--set=checkpoint.dir=empty",
		"--set=train.goal=sooner", "--set=train.stop.steps=1000000") // some metrics need a run with a clock
	stderr, err := cmd.StderrPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills the agent
	for log := bufio.NewScanner(stderr); log.Scan(); {
		t.Log(log.Text())
		if found := matches(`(http://127\.0\.0\.1:\d+)`, log.Text()); found != nil {
			return found[0]
		}
	}
	t.Fatal("the agent printed no HTTP address")
	return ""
}

// scrape requests the released routes, and lists their status codes and the metrics in the responses.
func scrape(t *testing.T, address string) (found []string) {
	t.Helper()
	for _, route := range matches(`(?m)^route (\S+)`, recorded(t, "surface.txt")) {
		response, err := http.Get(address + route)
		check(t, err)
		body, err := io.ReadAll(response.Body)
		check(t, err)
		check(t, response.Body.Close())
		found = append(found, fmt.Sprintf("route %s %d", route, response.StatusCode))
		for _, metric := range matches(`(?m)^# TYPE (.*)`, string(body)) {
			found = append(found, "metric "+metric)
		}
	}
	return found
}

func TestMetricsAndRoutes(t *testing.T) {
	t.Parallel()
	address := serve(t)
	testkit.Retry(t, "the released metrics and routes", func() error { // some appear after the first steps
		if lost := missing(t, scrape(t, address), "metric", "route"); len(lost) > 0 {
			return fmt.Errorf("missing: %q", lost)
		}
		return nil
	})
}
