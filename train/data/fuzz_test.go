package data

import (
	"bytes"
	"testing"
)

func FuzzIDX(f *testing.F) {
	f.Add([]byte{0, 0, 8, 1, 0, 0, 0, 2, 7, 9})
	f.Add([]byte{0, 0, 8, 3, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 2, 1, 2})
	f.Add([]byte{0, 0, 8, 4, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1})
	f.Add([]byte{0x1f, 0x8b, 8, 0})
	f.Fuzz(func(t *testing.T, file []byte) {
		a, err := readIDX(bytes.NewReader(file))
		if err != nil {
			return
		}
		total := 1
		for _, n := range a.dims {
			total *= n
		}
		if total != len(a.values) {
			t.Errorf("dimensions %v, but %d values", a.dims, len(a.values))
		}
	})
}
