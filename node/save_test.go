package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
)

func TestTrainingSurvivesFailedCheckpoints(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(string(c.Checkpoint.Dir)); err != nil {
		t.Fatal(err)
	}
	r := start(t, n)
	testkit.Eventually(t, "a failed checkpoint", func() bool { return strings.Contains(s.text(), "checkpoint failed: ") })
	before := r.Estimate().Steps
	testkit.Eventually(t, "training continues", func() bool { return r.Estimate().Steps > before+10 })
	r.kill(nil)
	if <-r.done; !errors.Is(r.err, ErrStorage) {
		t.Errorf("ended with %v", r.err)
	}
	if strings.Contains(s.text(), "failed: checkpoint failed") || !strings.Contains(s.text(), "training continues") {
		t.Errorf("output:\n%s", s.text())
	}
}

func TestForeignCheckpointsNeedFresh(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	c.Train.Stop.Steps = 10
	runToEnd(t, c)
	c.Run = "other"
	if n, err := Open(c, Options{Minimal: true}); !errors.Is(err, checkpoint.ErrForeign) {
		t.Fatalf("another run: %v, %v", n, err)
	}
	n, err := Open(c, Options{Minimal: true, Fresh: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	if steps := n.Estimate().Steps; steps != 0 {
		t.Errorf("a fresh start is at step %d", steps)
	}
	if aside, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "aside-*")); len(aside) == 0 || err != nil {
		t.Errorf("nothing was put aside (%v)", err)
	}
}

// reopened returns the step at which an agent resumes, and its output.
func reopened(t *testing.T, c *Config) (steps uint64, text string) {
	t.Helper()
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n.Estimate().Steps, s.text()
}

func TestResumeSkipsDamagedCheckpoint(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	c.Train.Stop.Steps = 20
	runToEnd(t, c)
	c.Train.Stop.Steps = 40
	result, _, _ := runToEnd(t, c)
	newest, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*"))
	if err != nil || len(newest) < 2 {
		t.Fatalf("checkpoints are %v (%v)", newest, err)
	}
	damaged := newest[len(newest)-1]
	if err := os.Truncate(filepath.Join(damaged, checkpoint.ModelFile), 100); err != nil {
		t.Fatal(err)
	}
	steps, text := reopened(t, c)
	if steps == 0 || steps >= result.Steps {
		t.Errorf("resumed at step %d of %d", steps, result.Steps)
	}
	want := "checkpoint " + filepath.Base(damaged) + " was skipped: model.safetensors has 100 bytes"
	if !strings.Contains(text, want) {
		t.Errorf("output:\n%s", text)
	}
}

// These checkpoints pass verification but cannot be restored.
func TestResumeSkipsUnrestorableCheckpoint(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	c.Train.Stop.Steps = 10
	result, _, _ := runToEnd(t, c)
	store, err := checkpoint.Open(string(c.Checkpoint.Dir), 9)
	if err != nil {
		t.Fatal(err)
	}
	good, _ := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*"))
	loaded, err := checkpoint.Find(good[0])
	if err != nil {
		t.Fatal(err)
	}
	var files []checkpoint.File
	for name := range loaded.Manifest.Files {
		content, err := loaded.ReadAll(name)
		if err != nil {
			t.Fatal(err)
		}
		switch name {
		case "trainer.bin":
			content = []byte("other")
		case "machine.json":
			was := fmt.Sprintf(`"Steps":%d,`, result.Steps)
			content = []byte(strings.Replace(string(content), was, `"Steps":1000,`, 1))
		}
		files = append(files, checkpoint.Bytes(name, content))
	}
	newer := loaded.Manifest
	for i, files := range [][]checkpoint.File{files, nil} {
		newer.Steps = 1000 + uint64(i)
		if _, err := store.Save(newer, files...); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	steps, text := reopened(t, c)
	if steps != result.Steps {
		t.Errorf("resumed at step %d of %d", steps, result.Steps)
	}
	for _, want := range []string{
		"checkpoint ckpt-00001000 was skipped: trainer state",
		"checkpoint ckpt-00001001 was skipped: its manifest.json names no files",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not contain %q:\n%s", want, text)
		}
	}
}

func TestKilledNodesTakeNoCheckpoint(t *testing.T) {
	t.Parallel()
	c := agentConfig(t, "a")
	c.Checkpoint.Every = 1e18
	r := start(t, open(t, c))
	testkit.Eventually(t, "steps", func() bool { return r.Estimate().Steps > 5 })
	if s := r.Standing(); s.Trained < 5 || s.Asked == 0 {
		t.Errorf("standing %+v", s)
	}
	r.kill(ErrKilled)
	<-r.done
	if r.err != nil || r.result.Reason != "killed" {
		t.Error(r.err, r.result.Reason)
	}
	again := open(t, c)
	defer again.Close()
	if steps := again.Estimate().Steps; steps != 0 {
		t.Errorf("a killed node resumed at step %d", steps)
	}
}
