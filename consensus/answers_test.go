package consensus

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
)

// A joining peer may be past round 5 before it adopts that round from its neighbours: by a fetched snapshot, or by
// aborting. It must not wait for answers that the neighbours sent in the meantime.
func TestJoiningPeerKeepsEarlyAnswers(t *testing.T) {
	for _, late := range []Late{Abort, Carry, Skip, Cut} {
		for _, snapshot := range []uint64{0, 5, 6} {
			config := newNetwork(t, ring(3, 1), Options{Recipe: "backup", Late: late}, nil).configs["a"]
			params := []float32{1, 1}
			m, err := Join(config, Snapshot{Round: snapshot, Params: params})
			if err != nil {
				t.Fatal(err)
			}
			now := 1 + Time(engine.BootstrapTimeout)
			m.Step(1, Wake{})
			m.Step(now, Wake{}) // starts the first block
			estimate := Estimate{Round: 5, Seq: 1, Degree: 2, Params: params}
			for _, message := range []Message{Intent{Round: 5}, estimate, estimate} { // the last is a retransmission
				m.Step(now, Received{From: "b", Message: message})
				m.Step(now, Received{From: "c", Message: message})
			}
			for _, effect := range m.Step(now+10, Trained{Block: m.engine.Block().Number, Steps: 1, Params: params}) {
				if send, ok := effect.(Send); ok {
					if intent, ok := send.Message.(Intent); ok && intent.Include {
						t.Errorf("late %s, snapshot of round %d: waits for %s, which has declined", late, snapshot, send.To)
					}
				}
			}
			if m.Round() != 6 {
				t.Errorf("late %s, snapshot of round %d: in round %d, want 6", late, snapshot, m.Round())
			}
		}
	}
}
