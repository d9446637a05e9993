package retention

import "github.com/starling-ml/starling/vec"

// Storage holds the anchor of a model that is trained in place.
type Storage interface {
	// Write stores x, which starts at parameter lo.
	Write(lo int, x []float32) error
	// Read fills x with stored values from parameter lo on.
	Read(lo int, x []float32) error
	// Release discards all values. Write may be called again.
	Release()
}

// storedAnchor is an anchor in a Storage, of which some fragments may still be missing.
type storedAnchor struct {
	storage Storage
	stored  map[int]bool // by the first parameter of a fragment; nil: none
	err     error        // of the first store that failed
	values  []float32    // scratch
}

// chunk is the largest number of values in one call of a Storage.
const chunk = 1 << 14

// store writes the fragment x, which starts at parameter lo.
func (a *storedAnchor) store(lo int, x []float32) {
	if a.stored == nil {
		a.stored = map[int]bool{}
	}
	for at := 0; at < len(x) && a.err == nil; at += chunk {
		a.err = a.storage.Write(lo+at, x[at:min(at+chunk, len(x))])
	}
	a.stored[lo] = true
}

func (a *storedAnchor) release() {
	a.storage.Release()
	*a = storedAnchor{storage: a.storage}
}

// pull moves the given tensors in x, which starts at parameter lo, a share of the way to the anchor.
func (a *storedAnchor) pull(lo int, x []float32, tensors []vec.Range, share float32) error {
	if a.values == nil {
		a.values = make([]float32, chunk)
	}
	for _, t := range tensors {
		for at, end := max(t.Lo, lo), min(t.Hi, lo+len(x)); at < end; at += chunk {
			anchor := a.values[:min(chunk, end-at)]
			if err := a.storage.Read(at, anchor); err != nil {
				return err
			}
			own := x[at-lo:][:len(anchor)]
			vec.MoveInto(own, own, share, own, anchor)
		}
	}
	return nil
}
