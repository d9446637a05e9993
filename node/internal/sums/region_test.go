//go:build unix

package sums

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// shape has 48 chunks, and figures that begin inside one and fill several slots.
var shape = gradient.Shape{Size: 300_001, Coded: 2000 * gradient.Block}

func plain() *passage { return &passage{Values: 100 * gradient.Block, Plain: true} }

func mustBeEmpty(t *testing.T, folder string) {
	t.Helper()
	if left, _ := os.ReadDir(folder); len(left) > 0 {
		t.Errorf("%s is left in the folder for shared memory", left[0].Name())
	}
}

func TestEveryPassageGivesTheSumWhileBuffersAreRecycled(t *testing.T) {
	t.Parallel()
	const logged, inRound = 64, 8 // vectors at most
	steps := 100                  // each needs two and a half
	if testing.Short() {
		steps = 10
	}
	for name, other := range map[string]*passage{"coded": {Values: 64 * gradient.Block}, "socket": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hubs := linkedHubs(t, "a", "b")
			var scripts sync.WaitGroup
			for i, p := range []*passage{plain(), other} {
				c := attach(t, hubs[i], shape, p)
				scripts.Go(func() {
					for step := range steps {
						if !c.step(step) {
							t.Errorf("script %d has a wrong sum in step %d", i, step)
							_ = c.conn.Close()
							return
						}
					}
				})
			}
			scripts.Wait()
			h := hubs[0]
			mustBeEmpty(t, h.Memory)
			h.mu.Lock()
			defer h.mu.Unlock()
			if vectors := (len(h.pool.loans) + len(h.pool.free)) / 47; vectors == 0 || vectors > logged+inRound {
				t.Errorf("the pool has buffers for %d vectors after %d steps", vectors, steps)
			}
		})
	}
}

func TestAScriptThatDiesWhileItWritesSpoilsNoSum(t *testing.T) {
	t.Parallel()
	hubs := linkedHubs(t, "a", "b")
	dying, living := attach(t, hubs[0], shape, plain()), attach(t, hubs[1], shape, plain())
	isRight := make(chan bool)
	go func() { isRight <- living.step(0) && living.step(1) }()
	i := dying.begin(0)
	dying.upload(make([]float32, shape.Size), i.Bits, shape.Size/2)
	for j := range dying.memory.Buffer[dying.slot*dying.passage.slotBytes():][:100] {
		dying.memory.Buffer[dying.slot*dying.passage.slotBytes()+j] = 0xff
	}
	_ = dying.conn.Close()
	if !<-isRight {
		t.Error("the other script has a wrong sum")
	}
	mustBeEmpty(t, hubs[0].Memory)
}

func TestAScriptThatDiesBeforeItMapsLeavesNoFile(t *testing.T) {
	t.Parallel()
	h := linkedHubs(t, "a")[0]
	c := attach(t, h, shape, nil)
	c.send("begin", nil, map[string]any{"memory": plain()})
	if m := <-c.messages; filepath.Dir(m.Path) != h.Memory {
		t.Fatalf("got %+v, want an offer of memory", m)
	}
	_ = c.conn.Close()
	<-c.ended
	mustBeEmpty(t, h.Memory)
}

func TestWithoutAFolderVectorsPassThroughTheSocket(t *testing.T) {
	t.Parallel()
	mustUseTheSocket(t, filepath.Join(t.TempDir(), "missing"))
}

// mustUseTheSocket takes a step with two peers, of which one has a folder without room for shared memory.
func mustUseTheSocket(t *testing.T, folder string) {
	t.Helper()
	hubs := linkedHubs(t, "a", "b")
	hubs[0].Memory = folder
	without, with := attach(t, hubs[0], shape, plain()), attach(t, hubs[1], shape, plain())
	isRight := make(chan bool)
	go func() { isRight <- with.step(0) }()
	if own, other := without.step(0), <-isRight; !own || !other || without.memory != nil || with.memory == nil {
		t.Errorf("right sums: %t and %t; memory: %v", own, other, without.memory != nil)
	}
}

func TestAPlaceOutsideTheRegionEndsTheConnection(t *testing.T) {
	t.Parallel()
	size := slots * plain().slotBytes()
	for _, p := range []place{
		{Offset: -4, Bytes: 512},
		{Offset: size, Bytes: 512},
		{Offset: size - 256, Bytes: 512},
		{Offset: math.MaxInt - 3, Bytes: 512},
		{Offset: 4, Bytes: math.MaxInt},
		{Bytes: -512},
		{Offset: 2, Bytes: 512},
		{Bytes: 513},
		{Bytes: 4},
	} {
		h := linkedHubs(t, "a")[0]
		c := attach(t, h, shape, plain())
		if i := c.begin(0); i.Action != summing.Alone {
			t.Fatalf("got %+v", i)
		}
		c.send("part", nil, map[string]any{"shared": p})
		if err := <-c.ended; !errors.Is(err, ErrRequest) {
			t.Errorf("%+v: got %v", p, err)
		}
		mustBeEmpty(t, h.Memory)
	}
}
