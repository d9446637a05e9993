package checkpoint

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
)

// withCatalog returns a state that has the float32 values 7 and 8 at offset 3.
func withCatalog(text string) []byte {
	state := make([]byte, 11)
	tensor.F32.Write(state[3:], []float32{7, 8})
	state = binary.LittleEndian.AppendUint64(append(state, text...), uint64(len(text)))
	return append(state, catalogEnd...)
}

func listing(name, fields string) []byte {
	return withCatalog(`[{"name": "ema", "tensors": {"` + name + `": {` + fields + `}}}]`)
}

func exportWithState(t *testing.T, state []byte) *Export {
	t.Helper()
	dir := t.TempDir()
	store, err := Open(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	model := []Tensor{{Name: "w", Shape: []int{2}, Values: []float32{1, 2}}, {Name: "frozen", Values: []float32{3}}}
	write := func(w io.Writer) error { return WriteTensors(w, model, nil) }
	if _, err := store.Save(Manifest{}, File{ModelFile, write}, Bytes(stateFile, state)); err != nil {
		t.Fatal(err)
	}
	e, err := OpenExport(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

func TestAnAverageReplacesOnlyItsTensors(t *testing.T) {
	e := exportWithState(t, listing("w", `"dtype": "F32", "shape": [2], "offset": 3`))
	if replaced, all, err := e.UseAverage("ema"); replaced != 1 || all != 2 || err != nil {
		t.Fatal(replaced, all, err)
	}
	var file bytes.Buffer
	single, _ := e.Single()
	if err := single.Write(&file); err != nil {
		t.Fatal(err)
	}
	streamed, _, err := ReadTensors(&file, int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	loaded, _, err := e.Tensors()
	if err != nil {
		t.Fatal(err)
	}
	for _, got := range [][]Tensor{streamed, loaded} {
		if values := append(got[0].floats(), got[1].floats()...); !slices.Equal(values, []float32{7, 8, 3}) {
			t.Errorf("got %v", values)
		}
	}
}

func TestInvalidAverages(t *testing.T) {
	for _, c := range []struct {
		state []byte
		want  string
	}{
		{[]byte("short"), "mesh.state.add"},
		{bytes.Repeat([]byte("opaque"), 20), "mesh.state.add"},
		{withCatalog(`[{"name": "a"}, {"name": "b"}]`), `its averages are ["a" "b"]`},
		{withCatalog(`[{`), "catalog"},
		{[]byte("\xff\xff\xff\xff\xff\xff\xff\xff" + catalogEnd), "it claims"},
		{listing("v", `"dtype": "F32", "shape": [2]`), "is not in the model"},
		{listing("w", `"dtype": "F32", "shape": [-2]`), "in the model"},
		{listing("w", `"dtype": "X9", "shape": [2]`), "in the model"},
		{listing("w", `"dtype": "F32", "shape": [2], "offset": -1`), "lies outside"},
		{listing("w", `"dtype": "F32", "shape": [2], "offset": 9223372036854775807`), "lies outside"},
	} {
		if _, _, err := exportWithState(t, c.state).UseAverage("ema"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("state %q: got %v, want %q", c.state, err, c.want)
		}
	}
}
