package wire

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/bench"
)

// BenchmarkEstimate encodes and decodes estimates. x-copy is the time relative to a copy of the same bytes into a
// reused buffer. read recycles each vector, and read-new does not.
func BenchmarkEstimate(b *testing.B) {
	for _, params := range []int{1e6, 1e7} {
		f := Format{Params: params}
		frame := Frame{Message: ramp(params)}
		encoded, err := f.Append(nil, frame)
		if err != nil {
			b.Fatal(err)
		}
		scratch := make([]byte, len(encoded))
		run := func(name string, step func() error) {
			b.Run(fmt.Sprintf("%s/params=%.0e", name, float64(params)), func(b *testing.B) {
				bench.Ratio(b, "x-copy", func() {
					if err := step(); err != nil {
						b.Fatal(err)
					}
				}, func() { copy(scratch, encoded) })
			})
		}
		read := func(free Buffers) func() error {
			return func() error {
				r := NewReader(bytes.NewReader(encoded), f)
				r.Reuse(free)
				p, _, err := r.Next()
				if err == nil {
					free.PutEstimate(p.(Frame).Message.(consensus.Estimate))
				}
				return err
			}
		}
		run("write", func() error {
			_, err := NewWriter(io.Discard, f).Write(frame)
			return err
		})
		run("read", read(NewBuffers()))
		run("read-new", read(Buffers{}))
	}
}
