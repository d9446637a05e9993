package node

import (
	"testing"

	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// trainWithFrozen starts a loop that trains on top of a frozen layer.
func trainWithFrozen(t *testing.T, c *Config, dtype tensor.Number, body float32) <-chan loopResult {
	t.Helper()
	over := make(chan loopResult, 1)
	go func() {
		model := append(vector(), tensor.Spec{Name: "body", Shape: []int{2}, Type: dtype, Policy: tensor.Frozen})
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, model)
		l := &trainingLoop{Client: client, goal: 1}
		if err == nil {
			dtype.Write(client.Tensor(1), []float32{body, 2})
			err = l.run()
		}
		over <- loopResult{l, err}
	}()
	return over
}

// Frozen tensors may differ in precision, but not in value.
func TestFrozenTensorsMustMatch(t *testing.T) {
	t.Parallel()
	var peers [3]*running
	var said [4]console
	var loops [3]<-chan loopResult
	for i, body := range []struct {
		dtype tensor.Number
		value float32
	}{{tensor.F32, 1.001}, {tensor.BF16, 1.001}, {tensor.F32, 1.1}} {
		var known []string
		if i > 0 {
			known = peers[0].Addrs()
		}
		c := attachConfig(t, string(rune('a'+i)), known...)
		loops[i] = trainWithFrozen(t, c, body.dtype, body.value)
		peers[i] = startWithConsole(t, c, &said[i])
	}
	said[0].eventually(t, "joined     b")
	said[2].eventually(t, `"body" is frozen and not the same here and there: start all peers from one file`)
	for i, p := range peers {
		p.stop(t)
		if l := <-loops[i]; l.err != nil {
			t.Error(l.err)
		}
	}

	c := peers[0].config
	loop := trainWithFrozen(t, c, tensor.F32, 3)
	again := startWithConsole(t, c, &said[3])
	if got, want := again.model.Signature().Hash(), peers[0].model.Signature().Hash(); got != want {
		t.Errorf("the model id is %s after a restart, and was %s", got.Short(), want.Short())
	}
	said[3].eventually(t, `"body" is frozen but has changed: keeping the saved values`)
	again.stop(t)
	if l := <-loop; l.err != nil {
		t.Error(l.err)
	}
}
