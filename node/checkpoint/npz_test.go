package checkpoint

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
)

// The output matches that of numpy.savez, apart from timestamps.
func TestNPZ(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	err := WriteNPZ(&out, []Tensor{
		{Name: "fc.weight", Shape: []int{1, 2}, Values: []float32{1, -2}},
		{Name: "half", Shape: []int{1}, Type: tensor.BF16, Raw: []byte{0x80, 0x3f}},
		{Name: "count", Type: tensor.I64, Raw: []byte{7, 0, 0, 0, 0, 0, 0, 0}},
	}, map[string]string{"run": "lab", TaskNote: "{}"})
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil {
		t.Fatal(err)
	}
	const one, two = "\x00\x00\x80\x3f", "\x00\x00\x00\xc0"
	for i, want := range []struct{ name, dict, values string }{
		{"fc.weight.npy", "{'descr': '<f4', 'fortran_order': False, 'shape': (1,2,), }", one + two},
		{"half.npy", "{'descr': '<f4', 'fortran_order': False, 'shape': (1,), }", one},
		{"count.npy", "{'descr': '<i8', 'fortran_order': False, 'shape': (), }", "\x07\x00\x00\x00\x00\x00\x00\x00"},
	} {
		file, err := archive.File[i].Open()
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(file)
		if err != nil {
			t.Fatal(err)
		}
		header, values := string(content[:128]), string(content[128:])
		if archive.File[i].Name != want.name || values != want.values ||
			header != "\x93NUMPY\x01\x00\x76\x00"+want.dict+strings.Repeat(" ", 117-len(want.dict))+"\n" {
			t.Errorf("%s: %q and %q", archive.File[i].Name, header, values)
		}
	}
	if len(archive.File) != 4 || archive.File[3].Name != "task.json" || archive.File[3].UncompressedSize64 != 2 {
		t.Errorf("%d files, want the tensors and task.json", len(archive.File))
	}
	err = WriteNPZ(io.Discard, []Tensor{{Name: "x", Shape: []int{1}, Type: "U16", Raw: make([]byte, 2)}}, nil)
	if err == nil || !strings.Contains(err.Error(), `tensor "x": NumPy has no U16`) {
		t.Errorf("error %v", err)
	}
}

func TestFillConvertsTypes(t *testing.T) {
	t.Parallel()
	all := []Tensor{
		{Name: "w", Shape: []int{2}, Values: []float32{1, -2}},
		{Name: "half", Shape: []int{1}, Type: tensor.BF16, Raw: []byte{0x80, 0x3f}},
	}
	got, _, err := decode(encode(t, all, nil))
	if err != nil {
		t.Fatal(err)
	}
	specs := []tensor.Spec{
		{Name: "half", Shape: []int{1}, Type: tensor.BF16}, {Name: "w", Shape: []int{2}, Type: tensor.F32},
	}
	layout := tensor.NewLayout(specs)
	buffer, err := Fill(got, layout)
	if err != nil {
		t.Fatal(err)
	}
	if params := layout.Read(buffer, nil); params[0] != 1 || params[1] != 1 || params[2] != -2 {
		t.Errorf("parameters %v", params)
	}
	specs[0].Type, specs[1].Type = tensor.F32, tensor.F16
	if buffer, err = Fill(got, tensor.NewLayout(specs)); err != nil || buffer[3] != 0x3f || buffer[65] != 0x3c {
		t.Errorf("as other floats: %x, %v", buffer, err)
	}
	specs[1].Shape, specs[1].Type = []int{3}, tensor.F32
	for want, specs := range map[string][]tensor.Spec{
		`"w" is [2] F32 in the file, and "w" is [3] F32 in the model`: specs,
		`the file has 2 tensors, the model 1`:                         specs[:1],
		`"w" is [2] F32 in the file, and "w" is [2] I64 in the model`: {{Name: "w", Shape: []int{2}, Type: tensor.I64}},
		`tensor "b" is missing`:                                       {{Name: "b", Type: tensor.F32}},
		`tensor "b" is missing, and "w" is not in the model`:          {{Name: "b", Shape: []int{2}, Type: tensor.F32}},
	} {
		if _, err := Fill(got, tensor.NewLayout(specs)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}
