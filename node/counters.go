package node

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// Standing holds a node's estimate and its counters since Open. Testnets compute their results from it.
type Standing struct {
	Estimate
	Trained uint64 `json:"trained"` // local steps of the blocks that were not cancelled
	Lost    uint64 `json:"lost"`    // local steps that entered no average, cancelled ones included
	Rounds  uint64 `json:"rounds"`  // mixes at the end of a block
	Passes  uint64 `json:"passes"`  // completed passes over the pooled data
	// Waited is the time between the ends of blocks and the mixes that followed.
	Waited time.Duration `json:"waited_ns"`
	// Asked is the total step time that worker.compute scheduled; Late is the time by which steps overran it.
	Asked time.Duration `json:"asked_ns"`
	Late  time.Duration `json:"late_ns"`
	// Influence is each member's weight in this peer's estimate, as of the last mix.
	Influence []consensus.Influence `json:"influence"`
	Sent      uint64                `json:"sent_bytes"`
	Links     int                   `json:"links"` // neighbours that are up
	// Suspects are the neighbours that any mix has reported in consensus.Mixed.Suspects.
	Suspects []consensus.Peer `json:"suspects,omitempty"`
	// Size is the number of parameters.
	Size int `json:"parameters,omitempty"`
	// Figures holds the last value of each figure that a script has logged. Its loss is that of the last block.
	Figures map[string]observe.Number `json:"figures,omitempty"`
	// Sharing counts the steps among Trained that had a sum of gradients.
	Sharing summing.Totals `json:"sharing,omitzero"`
}

// Overloaded reports whether paced steps took more than 1.3 times their scheduled duration.
func (s Standing) Overloaded() bool { return float64(s.Late) > overloadedAt*float64(s.Asked) }

// overloadedAt is the overrun above which a testnet's timings are unreliable.
const overloadedAt = 0.3

// Standing returns the node's counters. It is safe for concurrent use.
func (n *Node) Standing() Standing {
	s := n.counters.read()
	s.Estimate = n.Estimate()
	s.Size, s.Figures = len(s.Params), n.scriptMetrics.Latest()
	sent, _ := n.Traffic()
	s.Sent = uint64(sent)
	s.Links = len(n.mesh.Stats().Neighbours)
	s.Sharing = n.hub.Totals()
	return s
}

// maxSuspects bounds Standing.Suspects.
const maxSuspects = 32

// counters accumulates a Standing. The event loop writes it and any goroutine may read it.
type counters struct {
	mu sync.Mutex
	Standing
}

func (a *counters) read() Standing {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.Standing
	s.Influence, s.Suspects = slices.Clone(s.Influence), slices.Clone(s.Suspects)
	return s
}

func (a *counters) addBlock(r worker.Result) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.Trained += uint64(r.Steps)
	a.Asked += r.Scheduled
	a.Late += r.Late
}

func (a *counters) addEffect(effect consensus.Effect) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch e := effect.(type) {
	case consensus.Lost:
		a.Lost += uint64(e.Steps)
	case consensus.Pass:
		a.Passes = e.Complete()
	case consensus.Mixed:
		a.Waited += time.Duration(e.Waited)
		if !e.MidBlock {
			a.Rounds++
		}
		a.Influence = append(a.Influence[:0], e.Influence...) // the machine reuses the slice
		for _, peer := range e.Suspects {
			if len(a.Suspects) < maxSuspects && !slices.Contains(a.Suspects, peer) {
				a.Suspects = append(a.Suspects, peer)
			}
		}
	}
}

// Write writes a line of JSON and the parameters as little-endian float32.
func (s Standing) Write(w io.Writer) error {
	line, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(line, '\n')); err != nil {
		return err
	}
	return binary.Write(w, binary.LittleEndian, s.Params)
}

// maxStandingLine bounds the JSON line. It allows for the influence of several thousand members.
const maxStandingLine = 1 << 20

// ReadStanding decodes the output of Standing.Write for a model with the given number of parameters.
func ReadStanding(r io.Reader, params int) (Standing, error) {
	limit := int64(maxStandingLine + 4*params)
	in := bufio.NewReader(io.LimitReader(r, limit))
	var s Standing
	line, err := in.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &s)
	}
	if err != nil {
		return s, fmt.Errorf("read a standing: %w", err)
	}
	s.Params = make([]float32, params)
	if err := binary.Read(in, binary.LittleEndian, s.Params); err != nil {
		return s, fmt.Errorf("read the %d parameters of a standing: %w", params, err)
	}
	if _, err := in.ReadByte(); !errors.Is(err, io.EOF) {
		return s, fmt.Errorf("read a standing: it has more than %d parameters", params)
	}
	return s, nil
}
