package node

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
)

// site configures a site of a new run, with a table whose label is y.
func (sim *simNetwork) site(t *testing.T, name, header string, rows int, row func(*rand.Rand) string) *Config {
	t.Helper()
	c, random := sim.config(t, name), rand.New(rand.NewPCG(uint64(rows), 0))
	lines := []string{header}
	for range rows {
		lines = append(lines, row(random))
	}
	path := filepath.Join(t.TempDir(), "table.csv")
	check(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	task := &c.Train.Task
	task.Dataset, task.Path, task.Label, task.Model = "csv", settings.Path(path), "y", "softmax"
	c.Train.Goal, c.Train.Recipe, c.Train.Balance, c.Train.Tune = settings.Sooner, "auto", settings.BySamples, true
	c.Observe.Events.File = ""
	return c
}

// trainSites starts all sites at once, with the address of the first, and returns them when they have finished.
func trainSites(t *testing.T, steps int, configs ...*Config) []*running {
	t.Helper()
	first := configs[0].Network.Listen
	all := make([]*running, len(configs))
	var sites sync.WaitGroup
	for i, c := range configs {
		c.Network.Peers, c.Train.MinPeers, c.Train.Stop.Steps = first, len(configs), steps
		sites.Go(func() {
			n, err := Open(c, Options{Minimal: true, Say: logTo(t, c.Name)})
			if err == nil {
				all[i] = start(t, n)
				<-all[i].done
				err = all[i].err
			}
			if err != nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		})
	}
	if sites.Wait(); t.Failed() {
		t.FailNow()
	}
	for _, r := range all {
		if !slices.Equal(r.result.Params, all[0].result.Params) || r.Task().Scaling() != all[0].Task().Scaling() {
			t.Errorf("%s ends with another model than %s", r.config.Name, configs[0].Name)
		}
	}
	return all
}

// ages returns rows whose class follows from one rule. Names and values have characters that are not printable.
func ages(mean float64, towns ...string) func(*rand.Rand) string {
	return func(r *rand.Rand) string {
		age, class := mean+10*r.NormFloat64(), "low"
		if age > 50 {
			class = high
		}
		return fmt.Sprintf("%.1f,%s,%s", age, towns[r.IntN(len(towns))], class)
	}
}

const (
	agesHeader = "age\u200b,\u062e\u0627\u0646\u0647\u200c\u0647\u0627,y"
	high       = "\u0645\u06cc\u200c\u062e\u0631\u062f"
)

func TestSitesWithDifferentMeansLearnOneRule(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		all := trainSites(t, 1200,
			sim.site(t, "a", agesHeader, 2000, ages(60, "Bern", "Basel")),
			sim.site(t, "b", agesHeader, 300, ages(40, "Bern", "Биль")),
			sim.site(t, "c", agesHeader, 50, ages(10, "Bern"))) // one class
		got, err := all[2].Task().Predict(all[2].result.Params, [][]float64{{47, 2}, {53, math.NaN()}})
		if check(t, err); got[0].Class != "low" || got[1].Class != high {
			t.Errorf("the ages 47 and 53 give %+v", got)
		}
		for _, r := range all {
			s := r.result.Scores
			if s.Rows != 470 || *s.Accuracy < 0.97 || !slices.Equal(s.Lines(), all[0].result.Scores.Lines()) {
				t.Errorf("%s reports\n%s", r.config.Name, strings.Join(s.Lines(), "\n"))
			}
		}
	})
}

// The label is 0 at the large site and 100 at the small one, so the model predicts the small site's weight in per cent.
// An enlarged update is somewhat longer than the steps that it replaces, which leaves an excess of a few per cent.
func TestTheBalanceSetsTheWeightOfASmallSlowSite(t *testing.T) {
	testkit.Slow(t)
	for balance, want := range map[settings.Balance]float64{settings.BySamples: 100 * 32.0 / 1632, settings.ByPeers: 50} {
		t.Run(string(balance), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				large := sim.site(t, "large", "x,y", 2000, func(*rand.Rand) string { return "1,0" })
				small := sim.site(t, "small", "x,y", 40, func(*rand.Rand) string { return "1,100" })
				setStep(large, 20*time.Microsecond)
				setStep(small, time.Millisecond)
				for _, c := range []*Config{large, small} {
					c.Train.Task.Model, c.Train.Balance = "linear", balance
				}
				r := trainSites(t, 2400, large, small)[0]
				got, err := r.Task().Predict(r.result.Params, [][]float64{{1}})
				if check(t, err); math.Abs(got[0].Value-want) > 0.1*want {
					t.Errorf("the small site has a weight of %.2f %%, want %.2f %%", got[0].Value, want)
				}
				if s := r.result.Scores; s.Rows != 400 || s.Sites[1].Rows != 0 {
					t.Errorf("8 held-out rows are revealed: %q", s.Lines())
				}
			})
		})
	}
}

func TestLaterSitesAdoptTheSchema(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var first console
		a := startWithConsole(t, sim.site(t, "a", agesHeader, 500, ages(55, "Bern", "Basel")), &first)
		defer a.stop(t)
		later := func(header string, row func(*rand.Rand) string) *Config {
			c := sim.site(t, "b", header, 100, row)
			c.Network.Peers = a.Addrs()
			return c
		}

		_, err := Open(later(agesHeader, func(*rand.Rand) string { return "30,Bern,other" }), Options{Minimal: true})
		if !errors.Is(err, ErrData) || !strings.Contains(err.Error(), `100 rows have the class "other"`) {
			t.Errorf("a new class gives %v", err)
		}
		if strings.Contains(first.text(), "members") {
			t.Errorf("the refused site has been a member:\n%s", first.text())
		}

		var second console
		c := later("size,"+agesHeader, func(r *rand.Rand) string { return "7," + ages(20, "Bern")(r) })
		b := startWithConsole(t, c, &second)
		for _, want := range []string{"schema     adopted from a", `column "size" is left out`, "joined     a", "fetched"} {
			second.eventually(t, want)
		}
		b.stop(t)

		c.Network.Peers = nil // the checkpoint has the schema
		resumed := open(t, c)
		defer resumed.Close()
		if got, want := resumed.Task().Saved(), a.Task().Saved(); fmt.Sprint(*got.Scales) != fmt.Sprint(*want.Scales) {
			t.Errorf("the site resumes with %+v, want %+v", got, want)
		}
	})
}

func TestAWithheldSchemaAdmitsOnlyTheSameTable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		site := func(name string, rows int) *Config {
			made := 0
			c := sim.site(t, name, agesHeader, rows, func(r *rand.Rand) string {
				if made++; made <= 3 {
					return "30,Bern,rare"
				}
				return ages(50, "Bern")(r)
			})
			return c
		}
		a := start(t, open(t, site("a", 200)))
		defer a.stop(t)
		later := func(rows int) *Config {
			c := site("b", rows)
			c.Network.Peers = a.Addrs()
			return c
		}
		for rows, want := range map[int]string{100: "a began alone and does not reveal", 8: "too few training rows"} {
			_, err := Open(later(rows), Options{Minimal: true})
			if !errors.Is(err, ErrData) || !strings.Contains(err.Error(), want) {
				t.Errorf("a table of %d rows gives %v, want %q", rows, err, want)
			}
		}
		same := open(t, later(200))
		defer same.Close()
		if same.Task().Scaling() != a.Task().Scaling() {
			t.Error("the same table gets another schema")
		}
	})
}

func TestSitesThatBeganApartRefuseEachOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		config := sim.site(t, "b", agesHeader, 200, ages(45, "Bern"))
		config.Train.Stop.Steps = 8
		_, _, err := runToEnd(t, config)
		check(t, err)
		var s console
		first := sim.site(t, "a", agesHeader, 300, ages(55, "Bern"))
		a := startWithConsole(t, first, &s)
		defer a.stop(t)
		config.Network.Peers, config.Train.Stop.Steps = a.Addrs(), 0
		b := start(t, open(t, config))
		s.eventually(t, "b has another schema: restart one of the two with --fresh")
		b.stop(t)
		fresh, err := Open(config, Options{Minimal: true, Fresh: true})
		check(t, err)
		defer start(t, fresh).stop(t)
		s.eventually(t, "joined     b")
	})
}

func TestASiteWaitsForItsContactOnlyInOneJob(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		c := sim.site(t, "b", agesHeader, 100, ages(50, "Bern"))
		c.Network.Peers = []string{"/ip4/10.0.0.99/udp/4001/quic-v1"}
		if _, err := Open(c, Options{Minimal: true, PeerTimeout: 3 * time.Second}); !errors.Is(err, ErrNoPeer) {
			t.Errorf("without an answer, Open returns %v", err)
		}
		c.Train.Goal = ""
		open(t, c).Close()
	})
}

func TestASiteWithAnotherKeyLearnsNoSchema(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		withKey := func(c *Config, digit string) *Config {
			c.Access.KeyFile = settings.Path(filepath.Join(t.TempDir(), "run.key"))
			check(t, os.WriteFile(string(c.Access.KeyFile), []byte(strings.Repeat(digit, 64)), 0o600))
			return c
		}
		a := open(t, withKey(sim.site(t, "a", agesHeader, 100, ages(50, "Bern")), "a"))
		defer a.Close()
		for want, change := range map[string]func(*Config){
			"different run keys":       func(c *Config) { withKey(c, "b") },
			"the run has a key":        func(*Config) {},
			"does not train run other": func(c *Config) { withKey(c, "a").Run = "other" },
		} {
			var s console
			c := sim.site(t, "b", agesHeader, 100, ages(50, "Bern"))
			c.Network.Peers = a.Addrs()
			change(c)
			cancel, opened := make(chan struct{}), make(chan error, 1)
			go func() {
				_, err := Open(c, Options{Minimal: true, Say: s.say, Cancel: cancel})
				opened <- err
			}()
			s.eventually(t, want)
			if close(cancel); <-opened == nil {
				t.Errorf("%s: the site has a schema", want)
			}
		}
	})
}
