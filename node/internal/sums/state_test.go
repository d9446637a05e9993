//go:build unix

package sums

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
)

// donate takes steps until the agent asks for the state. It gives the second half of that when goOn is closed.
func (c *client) donate(state []byte, hasStepped chan<- struct{}, goOn <-chan struct{}) {
	var i summing.Instruction
	for step := 0; !i.Give; step++ {
		for i = c.begin(step); i.Action == summing.Train; i = c.await() {
			time.Sleep(time.Millisecond) // its work, in virtual time
			c.upload(c.gradientOf(step, i.Task), i.Bits, c.shape.Size)
		}
		if i.Action != summing.Apply {
			return
		}
		if step == 0 {
			close(hasStepped)
		}
	}
	head, _ := frame.Head(map[string]any{"kind": "give"}, uint64(len(state)))
	_, _ = c.conn.Write(append(head, state[:len(state)/2]...)) // the receiver sees any error
	<-goOn
	_, _ = c.conn.Write(state[len(state)/2:])
}

func TestAStateReachesOneScriptWhileAnotherGivesIt(t *testing.T) {
	state := make([]byte, 3*givePortion+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(state) // it never fails
	for _, takesPieces := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			hubs, shape := linkedHubs(t, "a", "b"), gradient.Shape{Size: 8}
			donor, goOn := attach(t, hubs[0], shape, nil), make(chan struct{})
			hasStepped := make(chan struct{})
			go donor.donate(state, hasStepped, goOn)
			<-hasStepped
			synctest.Wait() // for its status
			receiver := attach(t, hubs[1], shape, nil)
			receiver.send("begin", nil, map[string]any{
				"offer": summing.Offer{Shape: shape, MicroBatches: 2, Repeats: true}, "probe": summing.Probe{}, "origin": 2,
				"pieces": takesPieces,
			})
			var got []byte
			if takesPieces {
				got = (<-receiver.messages).blob
			}
			close(goOn)
			for m := range receiver.messages {
				if got = append(got[:m.Offset], m.blob...); m.Action != "state" || !takesPieces {
					break
				}
			}
			if !bytes.Equal(got, state) {
				t.Errorf("pieces %v: the %d bytes differ from the %d of the state", takesPieces, len(got), len(state))
			}
		})
	}
}
