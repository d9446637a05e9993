//go:build linux && netns

package netlab

import (
	"bytes"
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// The wide-area network has a round trip of 100 ms, loses 1 % of the packets in each direction, and has uplinks of
// 20 Mbit/s.
const (
	wideAreaDelay = 50 * time.Millisecond
	wideAreaLoss  = 0.01
	wideAreaRate  = 20_000_000 / 8
)

// TestLabImpair checks the delay and the loss without agents.
func TestLabImpair(t *testing.T) {
	l := parallelLab(t)
	l.Impair(wideAreaDelay, 0.25)
	hosts := add(l, Public, Public)
	from, to := listenUDP(hosts[0]), listenUDP(hosts[1])
	const sent = 100
	began, arrived := time.Now(), 0
	for range sent {
		from.WriteToUDPAddrPort([]byte{1}, netip.AddrPortFrom(hosts[1].IP, 4001))
	}
	for ; ; arrived++ {
		to.SetReadDeadline(time.Now().Add(2 * time.Second))
		if _, err := to.Read(make([]byte, 1)); err != nil {
			break
		}
		if took := time.Since(began); took < wideAreaDelay {
			t.Fatalf("a packet arrived after %v", took)
		}
	}
	if arrived < 60 || arrived > 90 {
		t.Errorf("%d of %d packets arrived, want about three quarters", arrived, sent)
	}
}

// TestWideArea starts a run on two machines, adds a third behind a router once the model is trained, and lets the
// run end.
func TestWideArea(t *testing.T) {
	t.Parallel()
	for _, recipe := range []string{"auto", "trickle"} {
		t.Run(recipe, func(t *testing.T) {
			l := parallelLab(t)
			l.Patience = 2 * time.Minute
			l.Impair(wideAreaDelay, wideAreaLoss)
			hosts := add(l, Public, Public, Cone)
			for _, h := range hosts {
				h.Throttle(wideAreaRate)
			}
			// The model has 154 kB, so most transfers lose a packet.
			run := []string{
				"train.recipe=" + recipe, "train.task.model=mlp-512", "train.task.batch=64", "train.min_peers=2",
				"train.stop.steps=800", "worker.compute.step=50ms",
			}
			addr, late := start(hosts[:2], run...), hosts[2]
			l.Wait("the first two have trained", each(hosts[:2], func(_ *Host, s State) error {
				if s.Step < 80 {
					return fmt.Errorf("step %d", s.Step)
				}
				return nil
			}))
			late.Start(via(addr, run...)...)
			l.Wait("all three are linked", complete(hosts...))
			for _, h := range hosts {
				h.Finish()
			}
			untrained, steps := hosts[0].Events("step")[0].Loss, late.Events("step")
			if len(steps) == 0 || steps[0].Loss > untrained/3 {
				t.Errorf("the first steps of the late peer are %+v, and an untrained model has the loss %.2f",
					steps[:min(len(steps), 3)], untrained)
			}
			checkOneModel(t, hosts)
		})
	}
}

// checkOneModel fails the test unless the hosts export the same model, and none has warned that they may differ.
func checkOneModel(t *testing.T, hosts []*Host) {
	t.Helper()
	for _, h := range hosts {
		h.Starling("model", "export", "agent.checkpoints", "model.safetensors")
		if !bytes.Equal(h.read("model.safetensors"), hosts[0].read("model.safetensors")) {
			t.Errorf("%s and %s export different models", h.Name, hosts[0].Name)
		}
		for _, e := range h.Events("warn") {
			if e.ID == "W133" {
				t.Errorf("%s: %s", h.Name, e.Text)
			}
		}
	}
}
