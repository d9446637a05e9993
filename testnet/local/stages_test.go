package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet"
)

// A stage of a run lasts until its condition holds. The supervisor then applies its orders.
type stage struct {
	what   string
	met    func(testnet.Moment) bool
	orders []testnet.Action
}

// runStages runs a plan until it has passed through all stages, so that no result depends on the speed of the machine.
// The plan's time limit only ends a run that hangs.
func runStages(t *testing.T, runtime testnet.Runtime, p *testnet.Plan, stages ...stage) testnet.Result {
	t.Helper()
	orders := make(chan testnet.Action, 8)
	p.Orders = orders
	// The supervisor calls Watch, applies the orders and reads p.Stop on one goroutine.
	p.Watch = func(m testnet.Moment) {
		applied := len(orders) == 0
		if applied && len(stages) > 0 && stages[0].met(m) {
			for _, order := range stages[0].orders {
				orders <- order
			}
			stages = stages[1:]
		}
		if len(stages) == 0 && len(orders) == 0 {
			p.Stop.Steps = 1
		}
	}
	r, err := runtime.Run(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	if len(stages) > 0 {
		t.Fatalf("the run has ended without %s: %+v", stages[0].what, r)
	}
	return r
}

// stagedPlan returns a plan for runStages, which logs every step.
func stagedPlan(t *testing.T, name testnet.RuntimeName, set ...string) *testnet.Plan {
	t.Helper()
	p := plan(t, append([]string{"runtime=" + string(name), "train.stop.time=1m", "output.events=step"}, set...)...)
	p.Dir = t.TempDir()
	return p
}

// eventsOf returns the path of a peer's log.
func eventsOf(p *testnet.Plan, peer string) string {
	return filepath.Join(p.Dir, "peers", peer, eventsFile)
}

// logged returns the stage that ends once a peer has logged some texts in their order.
func logged(p *testnet.Plan, peer string, texts ...string) stage {
	met := func(testnet.Moment) bool {
		log, _ := os.ReadFile(eventsOf(p, peer)) // empty until the peer starts
		rest := string(log)
		for _, text := range texts {
			_, after, found := strings.Cut(rest, text)
			if !found {
				return false
			}
			rest = after
		}
		return true
	}
	return stage{what: strings.Join(texts, ", then ") + " in the log of peer " + peer, met: met}
}

// then returns the stage with orders.
func (s stage) then(orders ...testnet.Action) stage {
	s.orders = orders
	return s
}

// Texts in a peer's log.
const (
	startEvent = `"ev":"run.start"`
	stepEvent  = `"ev":"step"`
	mixEvent   = `"ev":"mix"`
	endEvent   = `"ev":"run.end"`
)
