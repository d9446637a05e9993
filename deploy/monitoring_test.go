package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// promtool runs Prometheus's checker, which must succeed.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		if os.Getenv("REQUIRE_TOOLS") != "" {
			t.Fatalf("REQUIRE_TOOLS is set: %v; install Prometheus", err)
		}
		t.Skip("needs promtool, which is part of Prometheus")
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

type alert struct {
	Alert, Expr string
	Annotations struct{ Summary, Description string }
}

func alerts(t *testing.T) []alert {
	t.Helper()
	return field[[]alert](t, read(t, "prometheus/alerts.yml"), "$.groups[0].rules")
}

// dashboardQueries returns the PromQL of the Grafana dashboard, with values in place of its variables.
func dashboardQueries(t *testing.T) []string {
	t.Helper()
	var dashboard struct {
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(read(t, "grafana/starling.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	var queries []string
	values := []string{"$__rate_interval", "1m"}
	for _, variable := range dashboard.Templating.List {
		if variable.Type == "query" {
			values = append(values, "$"+variable.Name, ".+")
			queries = append(queries, find(t, variable.Query, `^label_values\((.+), \w+\)$`))
		}
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	for i := range queries {
		if queries[i] = strings.NewReplacer(values...).Replace(queries[i]); strings.Contains(queries[i], "$") {
			t.Errorf("undefined variable in %s", queries[i])
		}
	}
	return queries
}

func TestAlertRules(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, path := range []string{"alerts.yml", "alerts_test.yml", "prometheus.yml"} {
		read(t, "prometheus/"+path) // go test then notices when the file changes
	}
	promtool(t, "check", "rules", "--lint-fatal", "prometheus/alerts.yml")
	promtool(t, "check", "config", "prometheus/prometheus.yml")
	promtool(t, "test", "rules", "prometheus/alerts_test.yml")
}

func TestAlertsAreExplained(t *testing.T) {
	t.Parallel()
	tests, manual := read(t, "prometheus/alerts_test.yml"), read(t, "../docs/reference/FIGURES.md")
	for _, a := range alerts(t) {
		if a.Annotations.Summary == "" || a.Annotations.Description == "" {
			t.Errorf("%s needs a summary, and the next step as its description", a.Alert)
		}
		if !strings.Contains(tests, "- alertname: "+a.Alert+"\n") || !strings.Contains(manual, "| `"+a.Alert+"` |") {
			t.Errorf("%s needs a case in alerts_test.yml and a row in docs/reference/FIGURES.md", a.Alert)
		}
	}
}

func TestDashboardQueries(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for i, query := range dashboardQueries(t) {
		rules += fmt.Sprintf("  - {record: query%d, expr: %q}\n", i, query)
	}
	path := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(path, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", path)
}

var (
	selector = regexp.MustCompile(`\b((?:starling|process|go)_\w+)(\{[^}]*\})?`)
	// A matcher of a fixed value is looked for whole. Of a regular expression, only the label's name is.
	matcher = regexp.MustCompile(`\w+=("[^"]*")?`)
)

// unserved returns the selectors of the queries that match no line of a /metrics page.
func unserved(queries []string, page string) []string {
	var missing []string
	lines := strings.Split(page, "\n")
	for _, s := range selector.FindAllStringSubmatch(strings.Join(queries, "\n"), -1) {
		matches := func(line string) bool {
			return (strings.HasPrefix(line, s[1]+" ") || strings.HasPrefix(line, s[1]+"{")) &&
				!slices.ContainsFunc(matcher.FindAllString(s[2], -1), func(m string) bool {
					return m != "instance=" && !strings.Contains(line, m) // Prometheus adds instance
				})
		}
		if !slices.ContainsFunc(lines, matches) {
			missing = append(missing, s[0])
		}
	}
	return missing
}

func TestUnserved(t *testing.T) {
	t.Parallel()
	queries := []string{`starling_a{x="1", instance=~".+"} / starling_a{x="2"}`, `starling_a{y=~".+"} or starling_b`}
	got := unserved(queries, "starling_a{x=\"1\"} 1\nstarling_bc 1\n")
	if want := []string{`starling_a{x="2"}`, `starling_a{y=~".+"}`, "starling_b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestMetricsAreServed scrapes an agent as prometheus.yml does, until it has served every series that a query selects.
func TestMetricsAreServed(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the metrics of the process differ between systems")
	}
	queries := dashboardQueries(t)
	for _, a := range alerts(t) {
		queries = append(queries, a.Expr)
	}
	first := startAgent(t, 2, nil)
	startAgent(t, 2, first.Addrs())
	startAgent(t, 3, first.Addrs()) // the first one rejects its model
	user := field[string](t, read(t, "prometheus/prometheus.yml"), "$.scrape_configs[0].basic_auth.username")
	testkit.Retry(t, "every series", func() error {
		if missing := unserved(queries, scrape(t, first.HTTP(), user)); len(missing) > 0 {
			return fmt.Errorf("the agent does not serve %q", missing)
		}
		return nil
	})
}

const password = "for this test"

func scrape(t *testing.T, address, user string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.SetBasicAuth(user, password)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v", response.Status, err)
	}
	return string(page)
}

// startAgent runs an agent and its training script on loopback until the test ends.
func startAgent(t *testing.T, parameters int, peers []string) *node.Node {
	t.Helper()
	dir := t.TempDir()
	path := func(name string) settings.Path { return settings.Path(filepath.Join(dir, name)) }
	c := config.Default()
	c.Run, c.Identity.KeyFile, c.Checkpoint.Dir = "lab", path("key"), path("checkpoints")
	c.Network.Listen, c.Network.Peers, c.Network.Discovery.MDNS = []string{"/ip4/127.0.0.1/tcp/0"}, peers, false
	c.Observe.HTTP, c.Observe.PasswordFile, c.Observe.Events.File = "127.0.0.1:0", path("password"), path("events.jsonl")
	c.Worker.Kind, c.Worker.Socket = "attach", path("socket")
	c.Train.Goal, c.Train.Stop.Steps = "sooner", 1e9
	if err := os.WriteFile(string(c.Observe.PasswordFile), []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { script(t.Context(), string(c.Worker.Socket), parameters) })
	n, err := node.Open(c, node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	running.Go(func() {
		if _, err := n.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	return n
}

// script attaches to an agent, and reports steps and figures until the agent stops it.
func script(ctx context.Context, socket string, parameters int) {
	model := []tensor.Spec{{Name: "w", Shape: []int{parameters}, Type: tensor.F32}}
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		c, err := remote.Attach(socket, remote.Shared, model)
		if err != nil {
			continue // the agent does not listen yet
		}
		for steps := 0; err == nil; steps = 1 {
			var answer remote.Answer
			if answer, err = c.Turn(steps, 1); err != nil || answer == remote.Stop {
				break
			}
			err = c.Log(map[string]float64{"eval/loss": 1, "eval/accuracy": 1})
			time.Sleep(10 * time.Millisecond)
		}
		_ = c.Bye(false, "")
	}
}
