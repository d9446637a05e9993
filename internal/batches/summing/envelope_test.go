package summing

import (
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

func TestAChunksEnvelopeIsThatOfPackageJSON(t *testing.T) {
	for _, c := range []Chunk{
		{},
		{Used: true},
		{Key: Key{Step: 7, Vector: math.MaxUint64, Index: 32767}, Values: gradient.Vector{Bits: 8}, More: true, Used: true},
	} {
		want, err := json.Marshal(envelope{Chunk: &c})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.appendTo(nil); string(got) != string(want) || !reflect.DeepEqual(recogniseChunk(got), &c) {
			t.Errorf("got %s, want %s", got, want)
		}
		for _, change := range [][2]string{{":", ": "}, {`"Index":`, `"Index":-`}, {`p":`, `p":99999999999999999999`}} {
			if other := strings.Replace(string(want), change[0], change[1], 1); recogniseChunk([]byte(other)) != nil {
				t.Errorf("%s is not left to package json", other)
			}
		}
	}
}
