package checkpoint

import (
	"archive/zip"
	"encoding/binary"
	"fmt"
	"io"
	"strings"

	"github.com/starling-ml/starling/train/tensor"
)

// numpyTypes maps element types to NumPy's names. NumPy has no BF16.
var numpyTypes = map[tensor.Number]string{
	tensor.F64: "<f8", tensor.F32: "<f4", tensor.F16: "<f2", tensor.I64: "<i8", "I32": "<i4", "I16": "<i2", "I8": "|i1",
	"U8": "|u1", "BOOL": "|b1",
}

// WriteNPZ writes tensors as numpy.savez does: a zip archive with one .npy file each. BF16 is converted to float32,
// and the TaskNote is stored as task.json.
func WriteNPZ(out io.Writer, tensors []Tensor, notes map[string]string) error {
	archive := zip.NewWriter(out)
	for _, t := range tensors {
		if t.Type == tensor.BF16 {
			t.Values, t.Raw = t.floats(), nil
		}
		kind := numpyTypes[tensor.F32]
		if t.Raw != nil {
			kind = numpyTypes[t.Type]
		}
		if kind == "" {
			return fmt.Errorf("tensor %q: NumPy has no %s", t.Name, t.Type)
		}
		file, err := archive.CreateHeader(&zip.FileHeader{Name: t.Name + ".npy", Method: zip.Store})
		if err != nil {
			return err
		}
		if _, err := file.Write(npyHeader(kind, t.Shape)); err != nil {
			return err
		}
		if err := t.write(file); err != nil {
			return err
		}
	}
	if about := notes[TaskNote]; about != "" {
		file, err := archive.Create(TaskNote + ".json")
		if err == nil {
			_, err = io.WriteString(file, about)
		}
		if err != nil {
			return err
		}
	}
	return archive.Close()
}

// npyHeader returns a version 1.0 header: the magic string, a length, and a Python dictionary padded to 64 bytes.
func npyHeader(kind string, shape []int) []byte {
	var dims strings.Builder
	for _, n := range shape {
		fmt.Fprintf(&dims, "%d,", n)
	}
	dict := fmt.Sprintf("{'descr': '%s', 'fortran_order': False, 'shape': (%s), }", kind, dims.String())
	dict += strings.Repeat(" ", 63-(10+len(dict))%64) + "\n"
	header := binary.LittleEndian.AppendUint16([]byte("\x93NUMPY\x01\x00"), uint16(len(dict)))
	return append(header, dict...)
}
