package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

func inBothFamilies(t *testing.T, test func(t *testing.T, config func(name string) *Config)) {
	t.Parallel()
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		t.Run(string(recipe), func(t *testing.T) {
			t.Parallel()
			test(t, func(name string) *Config {
				c := attachConfig(t, name)
				c.Train.Recipe, c.Checkpoint.Every = recipe, settings.Duration(time.Hour)
				return c
			})
		})
	}
}

// trainAlone leaves a checkpoint of a counter that began at value.
func trainAlone(t *testing.T, c *Config, value float32, steps int) {
	t.Helper()
	p := startScripted(t, c, remote.Shared, value)
	p.script.take(steps)
	p.end(t)
}

func TestANewPeerThatStartedFirstTakesTheTrainedModel(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, config func(string) *Config) {
		trained, fresh := config("a"), config("b")
		trainAlone(t, trained, 1, 300)
		b := startScripted(t, fresh, remote.Shared, -5)
		b.script.take(40)
		waitB := b.script.runOn()
		trained.Network.Peers = b.Addrs()
		a := startScripted(t, trained, remote.Shared, 0)
		a.script.stepUntil("the kept checkpoint", func() bool {
			if x := a.script.params()[0]; x < 1.25 {
				t.Fatalf("the trained model fell to %v", x)
			}
			return b.says("earlier model is in ")() && b.says("state      fetched")()
		})
		a.said.eventually(t, ": b takes this peer's model")
		a.end(t)
		b.stop(t)
		waitB()
		_, kept, _ := strings.Cut(b.said.text(), "earlier model is in ")
		tensors, _, err := checkpoint.ReadModel(strings.Fields(kept)[0])
		check(t, err)
		state, err := os.ReadFile(filepath.Join(strings.Fields(kept)[0], "trainer.bin"))
		x := tensors[0].Values[0]
		own := x >= -5+40.0/1024 && x <= -5+float32(b.script.steps)/1024
		if err != nil || !own || state[0] != '-' {
			t.Errorf("the kept checkpoint has %v and the optimizer state %s: %v", x, state, err)
		}
		if x := b.script.params()[0]; x < 1.25 {
			t.Errorf("b ends with %v", x)
		}
	})
}

func TestTwoTrainedModelsAreNotAveraged(t *testing.T) {
	testkit.Process(t)
	inBothFamilies(t, func(t *testing.T, config func(string) *Config) {
		for _, released := range []bool{false, true} {
			configs, values := []*Config{config("a"), config("b")}, []float32{1, -5}
			var peers []*scriptedPeer
			for i, c := range configs {
				trainAlone(t, c, values[i], 300)
				values[i] = savedCounter(t, string(c.Checkpoint.Dir))
				if released {
					removeLineage(t, c)
				}
			}
			for _, c := range configs {
				if peers != nil {
					c.Network.Peers = peers[0].Addrs()
				}
				peers = append(peers, startScripted(t, c, remote.Shared, 0))
			}
			for i, p := range peers {
				p.said.eventually(t, "They are not averaged")
				p.said.eventually(t, "up --fresh")
				testkit.Eventually(t, "W140", func() bool { return hasWarning(p.running, "W140") })
				p.script.stepUntil("more steps", func() bool { return p.script.steps >= 50 })
				if x, want := p.script.params()[0], values[i]+float32(p.script.steps)/1024; x != want {
					t.Errorf("released %t: the model of %s is %v, want %v", released, p.config.Name, x, want)
				}
				p.said.eventually(t, "puts its checkpoints aside (W140)")
				if hasWarning(p.running, "W103") {
					t.Errorf("%s is told to find a neighbour", p.config.Name)
				}
			}
			peers[0].end(t)
			testkit.Eventually(t, "the end of W140", func() bool { return !hasWarning(peers[1].running, "W140") })
			peers[1].end(t)
		}
	})
}

func TestReleasedCheckpointsOfOneRunGetOneLineage(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, config func(string) *Config) {
		ahead, behind := config("a"), config("b")
		trainAlone(t, ahead, 1, 900)
		trainAlone(t, behind, 1, 300)
		removeLineage(t, ahead)
		removeLineage(t, behind)
		a := startScripted(t, ahead, remote.Shared, 0)
		waitA := a.script.runOn()
		behind.Network.Peers = a.Addrs()
		b := startScripted(t, behind, remote.Shared, 0)
		waitB := b.script.runOn()
		b.said.eventually(t, "state      fetched")
		b.stop(t)
		waitB()
		a.stop(t)
		waitA()
		if x, own, theirs := b.script.params()[0], b.machine.Lineage(), a.machine.Lineage(); x < 1.8 || own.ID != theirs.ID {
			t.Errorf("b ends with %v and %v, a with %v", x, own, theirs)
		}
	})
}

// removeLineage makes the newest checkpoint one of an earlier release.
func removeLineage(t *testing.T, c *Config) {
	t.Helper()
	found, err := checkpoint.Find(string(c.Checkpoint.Dir))
	check(t, err)
	var files []checkpoint.File
	for name := range found.Manifest.Files {
		content, err := found.ReadAll(name)
		check(t, err)
		if name == "machine.json" {
			content = bytes.Replace(content, []byte(`"Lineage"`), []byte(`"Unknown"`), 1)
		}
		files = append(files, checkpoint.Bytes(name, content))
	}
	store, err := checkpoint.Open(string(c.Checkpoint.Dir), 1)
	check(t, err)
	_, err = store.Save(found.Manifest, files...)
	check(t, errors.Join(err, store.Close()))
}

func hasWarning(r *running, id string) bool {
	return slices.ContainsFunc(r.State().Peers, func(row observe.PeerState) bool {
		return row.Self && slices.ContainsFunc(row.Warnings, func(w observe.Warn) bool { return w.ID == id })
	})
}

// The script of the first peer has ended, so its agent has no links.
func TestALatePeerSaysWhereTheFinalModelIs(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	a := startScripted(t, trickleConfig(t, "a"), remote.Shared, 1)
	a.script.step()
	check(t, a.script.Finish())
	check(t, a.script.Close())
	b := startScripted(t, trickleConfig(t, "b", a.Addrs()...), remote.Shared, -5)
	b.said.eventually(t, "the run's final model is in their checkpoints")
	b.end(t)
	a.stop(t)
}

// The upload limit makes a transfer of the model take longer than the rest of the donor's run.
func TestADonorStaysUntilTheJoinerHasTheFinalModel(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		const params, total = 60_000, 10
		first := sim.config(t, "a")
		first.Train.Stop.Steps = total
		first.Network.UploadLimit = 100e3
		setStep(first, 200*time.Millisecond)
		a := startTrainer(t, first, make([]float32, params), towards(1))
		a.awaitSteps(t, 4)
		second := sim.config(t, "b", a.Addrs()...)
		second.Train.Stop.Steps = total
		b := startTrainer(t, second, make([]float32, params), towards(-1))
		if donor, joiner := a.wait(t).Params, b.wait(t).Params; !slices.Equal(donor, joiner) || donor[0] <= 0 {
			t.Errorf("the donor ends with %v, and the joiner with %v", donor[0], joiner[0])
		}
	})
}

// This is the same with scripts. It is not in CI, because the donor must end during the transfer and the joiner must
// ask again within the donor's grace period, and a busy machine can break both.
func TestAScriptGetsTheFinalModelOfItsDonor(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	model := tensor.Spec{Name: "large", Shape: []int{60_000}, Type: tensor.F32}
	first := attachConfig(t, "a")
	first.Train.Stop.Steps, first.Network.UploadLimit = 10, 100e3
	a := startScripted(t, first, remote.Shared, 1, model)
	a.script.stepUntil("some steps", func() bool { return a.script.steps > 3 })
	second := attachConfig(t, "b", a.Addrs()...)
	second.Train.Stop.Steps = 10
	var said console
	opened := startInPlace(t, second, said.say)
	client, err := remote.Attach(awaitSocket(t, second), remote.Shared, append(slices.Clone(counterModel), model))
	check(t, err)
	turned := make(chan error, 1)
	go func() {
		_, err := client.Turn(0, 1)
		turned <- err
	}()
	b := opened()
	testkit.Eventually(t, "the upload", a.mesh.Uploading)
	a.script.runOn()()
	<-a.done
	<-b.done
	check(t, errors.Join(<-turned, a.err, b.err))
	if said.eventually(t, "this is its final model"); !slices.Equal(a.result.Params, b.result.Params) {
		t.Errorf("the donor ends with %v, and the joiner with %v", a.result.Params[0], b.result.Params[0])
	}
}
