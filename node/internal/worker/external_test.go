package worker

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

func TestAHungScriptIsDisconnected(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	e, err := OpenExternal(script.Config{Worker: config.Worker{Kind: config.KindAttach}}, remote.Config{
		Socket: socket, Say: t.Logf, InPlace: func(int) bool { return false },
	}, checkpoint.Spool{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	unblock, gone := make(chan struct{}), make(chan error)
	go func() {
		c, err := remote.Attach(socket, remote.Sent, []tensor.Spec{{Name: "w", Shape: []int{2}, Type: tensor.F32}})
		if err == nil {
			c.State = func() []byte {
				<-unblock
				return nil
			}
			_, err = c.Turn(0, 0)
		}
		gone <- err
	}()
	if _, err := e.AwaitModel(); err != nil {
		t.Fatal(err)
	}
	e.turnGrace = 50 * time.Millisecond
	e.lend().finish()
	if _, err := e.State()(); err != nil || e.status.attached.Load() != nil {
		t.Errorf("got %v, attached %t; want the earlier state and no trainer", err, e.status.attached.Load() != nil)
	}
	close(unblock)
	if err := <-gone; err == nil {
		t.Error("the trainer was not disconnected")
	}
	if err := e.Close(nil, ""); err != nil {
		t.Error(err)
	}
}
