package node

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// trainingLoop stands in for a training script. Each step moves the parameters towards goal.
type trainingLoop struct {
	*remote.Client
	goal float32
	last []float32 // parameters at the end
}

func (l *trainingLoop) params() []float32 {
	x := make([]float32, len(l.Tensor(0))/4)
	tensor.F32.Read(x, l.Tensor(0))
	return x
}

// run trains until the agent stops it or is gone.
func (l *trainingLoop) run() error {
	steps := 0
	for {
		answer, err := l.Turn(steps, 1)
		if err != nil {
			return err
		}
		if answer == remote.Stop {
			l.last = l.params()
			return l.Bye(true, "")
		}
		x := l.params()
		for i := range x {
			x[i] += (l.goal - x[i]) / 10
		}
		tensor.F32.Write(l.Tensor(0), x)
		steps = 1
	}
}

// loopResult is the outcome of a trainingLoop.
type loopResult struct {
	*trainingLoop
	err error
}

// trainLoop starts a loop that attaches to the agent of a configuration as soon as that listens.
func trainLoop(t *testing.T, c *Config, goal float32) <-chan loopResult {
	t.Helper()
	over := make(chan loopResult, 1)
	go func() {
		l := &trainingLoop{goal: goal}
		var err error
		for l.Client == nil && t.Context().Err() == nil {
			l.Client, err = remote.Attach(string(c.Worker.Socket), remote.Shared, vector())
		}
		if err == nil {
			err = l.run()
		}
		over <- loopResult{l, err}
	}()
	return over
}

func vector() []tensor.Spec { return []tensor.Spec{{Name: "w", Shape: []int{3}, Type: tensor.F32}} }

// awaitSocket returns the socket of an agent once it is there.
func awaitSocket(t *testing.T, c *Config) string {
	t.Helper()
	testkit.Eventually(t, "the agent listens", func() bool {
		_, err := os.Stat(string(c.Worker.Socket))
		return err == nil
	})
	return string(c.Worker.Socket)
}

// attachConfig is the configuration of an agent whose model is trained by a loop that attaches.
func attachConfig(t testing.TB, name string, peers ...string) *Config {
	t.Helper()
	c := agentConfig(t, name, peers...)
	c.Worker = Worker{Kind: config.KindAttach, Socket: settings.Path(filepath.Join(t.TempDir(), "s"))}
	return c
}

// Two scripts with different goals mix, and each receives its peer's final model.
func TestTwoScriptsMix(t *testing.T) {
	t.Parallel()
	for _, overlap := range []bool{false, true} {
		t.Run(fmt.Sprintf("overlap %t", overlap), func(t *testing.T) {
			t.Parallel()
			var peers []*running
			var loops []<-chan loopResult
			var known []string
			for goal, name := range []string{"a", "b"} {
				c := attachConfig(t, name, known...)
				c.Worker.Overlap = overlap
				loops = append(loops, trainLoop(t, c, float32(goal)))
				peers = append(peers, start(t, open(t, c)))
				known = peers[0].Addrs()
			}
			a, b := peers[0], peers[1]
			testkit.Eventually(t, "mixes", func() bool { // only the neighbour can move a from its goal
				return a.Estimate().Params[0] > 0 && hasMixed(b)
			})
			for i, p := range peers {
				r := p.stop(t)
				l := <-loops[i]
				if l.err != nil || !slices.Equal(l.last, r.Params) || l.Place.Step != r.Steps {
					t.Errorf("loop %d ended with %v at step %d, %v, and its peer with %v at step %d",
						i, l.last, l.Place.Step, l.err, r.Params, r.Steps)
				}
			}
		})
	}
}

// The replacement gets the peer's parameters and its predecessor's state.
func TestDisconnectedTrainerIsReplaced(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	first := make(chan *remote.Client, 1)
	go func() {
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
		if err != nil {
			t.Error(err)
		}
		client.State = func() []byte { return []byte("of the first") }
		first <- client
		for steps := 0; err == nil; steps = 1 { // until it is closed
			_, err = client.Turn(steps, 1)
		}
	}()
	a := start(t, open(t, c))
	client := <-first
	testkit.Eventually(t, "a checkpoint", func() bool { return a.State().CheckpointStep > 0 })
	if err := client.Drop(); err != nil {
		t.Fatal(err)
	}
	second, err := remote.Attach(string(c.Worker.Socket), remote.Copied, vector())
	if err != nil {
		t.Fatal(err)
	}
	restored := ""
	second.Restore = func(state []byte) { restored = string(state) }
	tensor.F32.Write(second.Tensor(0), []float32{5, 5, 5}) // must be overwritten
	answer, err := second.Turn(0, 0)
	if err != nil || answer != remote.Changed || restored != "of the first" || second.Place.Step == 0 {
		t.Errorf("the second trainer got %s at step %d with the state %q, %v", answer, second.Place.Step, restored, err)
	}
	got := make([]float32, 3)
	if tensor.F32.Read(got, second.Tensor(0)); got[0] != 0 {
		t.Errorf("it begins with %v", got)
	}
	go func() { _, _ = second.Turn(1, 1) }() // returns Stop
	a.stop(t)
}

func TestDivergedScriptRollsBack(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	recovered := make(chan []float32, 1)
	go func() {
		l := &trainingLoop{goal: 1}
		var err error
		if l.Client, err = remote.Attach(awaitSocket(t, c), remote.Shared, vector()); err != nil {
			t.Error(err)
			return
		}
		for steps := 0; steps < 2 && err == nil; steps++ {
			_, err = l.Turn(min(steps, 1), 1)
		}
		tensor.F32.Write(l.Tensor(0), []float32{1, float32(math.NaN()), 1})
		if _, err = l.Turn(1, 1); err != nil {
			t.Error(err)
		}
		recovered <- l.params()
		_ = l.run()
	}()
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, n)
	if x := <-recovered; !slices.Equal(x, make([]float32, 3)) {
		t.Errorf("it went back to %v", x)
	}
	testkit.Eventually(t, "it trains on", func() bool { return a.Estimate().Params[1] > 0.5 })
	a.stop(t)
	if text := s.text(); !strings.Contains(text, `a parameter is not finite, in tensor "w"; no other peer got that step`) {
		t.Errorf("output:\n%s", text)
	}
}

func TestHungTrainerTimesOut(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	c := attachConfig(t, "a")
	c.Worker.Timeout = settings.Duration(2 * time.Second) // it also applies to the second trainer
	hangs := make(chan error, 1)
	go func() {
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
		if err == nil {
			t.Cleanup(func() { client.Drop() }) // also keeps the garbage collector from closing the socket
			_, err = client.Turn(0, 0)          // then hang
		}
		hangs <- err
	}()
	var s console
	a := startWithConsole(t, c, &s)
	if err := <-hangs; err != nil {
		t.Fatal(err)
	}
	s.eventually(t, "disconnected after worker.timeout")
	over := trainLoop(t, c, 1)
	testkit.Eventually(t, "another one trains", func() bool { return a.Estimate().Steps > 10 })
	a.stop(t)
	if l := <-over; l.err != nil {
		t.Error(l.err)
	}
}

func TestScriptData(t *testing.T) {
	t.Parallel()
	key, err := gossip.LoadOrCreateKey(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{config: &Config{}, identity: identity{key: key}}
	n.members = members.New(n.ID(), []string{"0", string(n.ID()), "2"}, 0)
	for _, c := range []struct {
		share consensus.Share
		want  remote.Data
	}{
		{consensus.Share{}, remote.Data{Shards: []int{1}, Of: 3, Batch: 1}},
		{consensus.Share{From: 0.5, Size: 2.0 / 1024, Batch: 2}, remote.Data{Shards: []int{512, 513}, Of: 1024, Batch: 2}},
		{
			consensus.Share{Shards: []int{7, 2}, Skip: []int{3, 0}, Of: 9, Batch: 1, Pass: 2},
			remote.Data{Shards: []int{7, 2}, Skip: []int{3, 0}, Of: 9, Batch: 1, Pass: 2},
		},
	} {
		if got := n.scriptData(c.share); !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%+v is %+v, want %+v", c.share, *got, c.want)
		}
	}
}

// The steps since the last mix and the script's state are both kept.
func TestScriptExitsMidBlock(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{remote.Shared, remote.Copied, remote.Sent} {
		c := attachConfig(t, "a")
		c.Train.LocalSteps = 1000
		over := make(chan error, 1)
		go func() {
			client, err := remote.Attach(awaitSocket(t, c), mode, vector())
			if err != nil {
				over <- err
				return
			}
			client.State = func() []byte { return []byte("after 7") }
			for step := range 8 {
				tensor.F32.Write(client.Tensor(0), []float32{float32(step), 0, 0})
				if _, err := client.Turn(min(step, 1), 1); err != nil {
					t.Error(err)
				}
			}
			over <- client.Bye(true, "")
		}()
		a := start(t, open(t, c))
		if err := <-over; err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the steps are counted", func() bool { return a.Estimate().Steps == 7 })
		if r := a.stop(t); r.Params[0] != 7 {
			t.Errorf("%s: the peer has %v", mode, r.Params)
		}
		saved, err := a.worker.State()()
		check(t, err)
		if data, err := saved.Data.Bytes(); err != nil || string(data) != "after 7" || saved.Step != 7 {
			t.Errorf("%s: the state is %q of step %d", mode, data, saved.Step)
		}
	}
}

func TestSpiderNeedsABuiltinModel(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Train.Estimator.Kind = train.Spider
	if _, err := Open(c, Options{}); err == nil || !strings.Contains(err.Error(), "remove train.estimator") {
		t.Errorf("error %v", err)
	}
}

// A child, such as a data loader, may outlive the script and keep its standard error open.
func TestScriptSucceedsDespiteOrphan(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Skip(err)
	}
	var s console
	c := &Config{Worker: Worker{Command: []string{shell, "-c", "sleep 600 & exit 0"}, Restarts: 1}}
	if err := RunScript(t.Context(), c, s.say); err != nil {
		t.Errorf("it ended with %v", err)
	}
	if text := s.text(); len(s.lines) != 1 {
		t.Errorf("output:\n%s", text)
	}
}

// Logged values reach Prometheus, the event log and the state, even if their names need escaping.
func TestScriptMetricsAreExported(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Observe.HTTP = "127.0.0.1:0"
	c.Observe.Events.File = settings.Path(t.TempDir() + "/events.jsonl")
	hostile := `f1"} 9 # "macro" \` + "`é"
	over := make(chan error, 1)
	go func() {
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
		for answer := remote.Go; err == nil && answer != remote.Stop; {
			if err = client.Log(map[string]float64{hostile: 0.5, "eval/accuracy": 0.75, "step": 7}); err == nil {
				answer, err = client.Turn(1, 1)
			}
		}
		over <- err
	}()
	n := open(t, c)
	a := start(t, n)
	testkit.Eventually(t, "they are in the metrics", func() bool {
		_, metrics := fetch(t, n, "/metrics")
		return strings.Contains(metrics, `starling_figure{name="f1\"} 9 # \"macro\" \\`+"`é\"} 0.5\n") &&
			strings.Contains(metrics, "starling_figure{name=\"step\"} 7\n") &&
			strings.Contains(metrics, "starling_accuracy_ratio{split=\"eval\"} 0.75\n")
	})
	if got := n.State().Figures; got[hostile] != 0.5 || len(got) != 3 {
		t.Errorf("the state has %v", got)
	}
	a.stop(t)
	if err := <-over; err != nil {
		t.Error(err)
	}
	if countEvents(t, c)["figures"] == 0 {
		t.Error("no event has them")
	}
}
