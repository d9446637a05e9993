package wire

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// walk lets four peers take random steps and exchange with each other in turn. It returns the bits per value that a
// peer sends in an exchange, and the variance between the peers in units of one step's.
func walk(compact bool, rounds int) (bits, variance float64) {
	const params, peers, warmUp = 1 << 17, 4, 6
	r, layout := rand.New(rand.NewPCG(1, 2)), fragment.NewLayout(params)
	var x [peers]fragment.Vector
	var stores [peers]*fragment.Store
	for p := range x {
		x[p], stores[p] = make([]float32, params), fragment.NewStore(params)
	}
	run := func(p int, op protocol.Op, index int, data []byte) []byte {
		task := protocol.Task{Op: op, Index: index, Data: data, Share: 0.5, Limit: math.MaxFloat32, Compact: compact}
		done, _ := stores[p].Run(x[p], protocol.Access{Tasks: []protocol.Task{task}})
		return done.Outcomes[0].Data
	}
	for round := range warmUp + rounds {
		if round == warmUp {
			bits, variance = 0, 0
		}
		for i := range layout.Count {
			lo, hi := layout.Range(i)
			for p := range x {
				size := 1e-4 * math.Exp(0.2*r.NormFloat64()) // the time since the last exchange varies
				for k := lo; k < hi; k++ {
					x[p][k] += float32(size * r.NormFloat64())
				}
			}
			for k := lo; k < hi; k++ {
				mean := (x[0][k] + x[1][k] + x[2][k] + x[3][k]) / peers
				variance += math.Pow(float64(x[k%peers][k]-mean)/1e-4, 2)
			}
			partner := 1 + round%(peers-1) // peer a meets a^partner
			for _, a := range []int{0, 1 + partner%(peers-1)} {
				a ^= r.IntN(2) * partner
				ask := run(a, protocol.OpEncode, i, nil)
				answer := consensus.Fragment{
					Kind: protocol.FragmentAnswer, Data: run(a^partner, protocol.OpAnswer, i, ask), Compact: compact,
				}
				run(a, protocol.OpApply, i, answer.Data)
				bits += 8 * float64(len(ask)+SentSize(answer)-BulkSize(consensus.Fragment{})) / peers
			}
		}
	}
	return bits / float64(rounds*params), variance / float64(rounds*params)
}

func TestCompactExchangesMixMorePerBit(t *testing.T) {
	wideBits, wideVariance := walk(false, 18)
	bits, variance := walk(true, 18)
	t.Logf("%.2f bits leave a variance of %.2f, and %.2f bits %.2f", bits, variance, wideBits, wideVariance)
	// A link carries exchanges at a rate that is inverse to their bits, and the variance grows with their interval.
	if bits > 2.5 || bits*variance > 0.8*wideBits*wideVariance {
		t.Error("want at most 2.5 bits, and a fifth less variance on the same link")
	}
}
