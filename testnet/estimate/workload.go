package estimate

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/vec"
	"github.com/starling-ml/starling/wire"
)

// simulatedParams is the length of the vectors in a dry run. Codec auto measures its own compression ratio, which
// the scale of an int8 frame would distort in a shorter vector.
const simulatedParams = 32

// workload is what a dry run needs to know about the real task.
type workload struct {
	params int
	pool   consensus.Pool
}

// messageSize returns a function that gives the wire size a simulated estimate would have with the real model.
func (w workload) messageSize(codec vec.Codec) func(consensus.Estimate) int {
	dense, encoded := 4*w.params, w.encodedSize(codec.WithDefaults())
	header := wire.Format{Params: w.params}.EstimateSize() - dense
	return func(e consensus.Estimate) int {
		size := header + dense*(len(e.Params)+len(e.Extra))/simulatedParams
		if e.Frame != nil {
			size += encoded
		}
		return size
	}
}

// encodedSize returns the mean length of a codec frame in bytes.
func (w workload) encodedSize(c vec.Codec) int {
	kept := c.Keep * float64(w.params)
	switch c.Kind {
	case vec.BF16:
		return 2 * w.params
	case vec.Int8, vec.Auto:
		return w.params + 4*((w.params+c.Block-1)/c.Block)
	case vec.TopK:
		return int(3 * kept) // an index and a value
	case vec.Slim:
		return int((2 + c.Random) * kept) // indices are rarely sent
	case vec.Fragment:
		return 4 * w.params / c.Parts
	}
	return 4 * w.params
}
