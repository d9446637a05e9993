package retention

import (
	"os"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// anchorFile holds parameters in float32 on disk.
type anchorFile struct {
	spool  checkpoint.Spool
	file   *os.File     // nil until the first store
	stored map[int]bool // by the first parameter of a fragment
	err    error        // of the first store that failed
}

// chunk is the number of values that are converted at a time.
const chunk = 1 << 14

// store writes x, which starts at parameter lo.
func (a *anchorFile) store(lo int, x []float32) {
	if a.stored == nil {
		a.stored = map[int]bool{}
		a.file, a.err = a.spool.Scratch()
	}
	raw := make([]byte, 4*min(chunk, len(x)))
	for at := 0; at < len(x) && a.err == nil; at += chunk {
		n := min(chunk, len(x)-at)
		tensor.F32.Write(raw[:4*n], x[at:at+n])
		_, a.err = a.file.WriteAt(raw[:4*n], 4*int64(lo+at))
	}
	a.stored[lo] = true
}

func (a *anchorFile) release() {
	if a.file != nil {
		_ = a.file.Close() // its content is no longer needed
	}
	*a = anchorFile{spool: a.spool}
}

// pull moves the given tensors in x, which starts at parameter lo, a share of the way to the anchor.
func (a *anchorFile) pull(lo int, x []float32, tensors []vec.Range, share float32) error {
	raw, values := make([]byte, 4*min(chunk, len(x))), make([]float32, min(chunk, len(x)))
	for _, t := range tensors {
		for at, end := max(t.Lo, lo), min(t.Hi, lo+len(x)); at < end; at += chunk {
			n := min(chunk, end-at)
			if _, err := a.file.ReadAt(raw[:4*n], 4*int64(at)); err != nil {
				return err
			}
			tensor.F32.Read(values[:n], raw[:4*n])
			for i, own := 0, x[at-lo:][:n]; i < n; i++ {
				own[i] += float32(share * (values[i] - own[i]))
			}
		}
	}
	return nil
}
