package checkpoint

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/train/tensor"
)

// Index locates the tensors of a model in safetensors files, so that they can be read with bounded memory.
type Index struct {
	files  []*Staged
	specs  []tensor.Spec
	byName map[string]location
	notes  map[string]string
}

type location struct {
	tensor.Spec
	file   *Staged
	offset int64
}

// NewIndex reads the headers of files and skips those that are nil. It is valid until one of them is released.
func NewIndex(files ...*Staged) (*Index, error) {
	x := &Index{byName: map[string]location{}, notes: map[string]string{}}
	for _, file := range files {
		if file == nil {
			continue
		}
		x.files = append(x.files, file)
		err := file.Read(func(r *io.SectionReader) error {
			h, err := readHeader(r, r.Size())
			offset := h.size
			maps.Copy(x.notes, h.metadata)
			for _, s := range h.specs {
				s.Name = cmp.Or(h.metadata[sourceNote+s.Name], s.Name)
				if _, tied := x.byName[s.Name]; !tied {
					x.specs, x.byName[s.Name] = append(x.specs, s), location{s, file, offset}
				}
				offset += byteSize(s)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return x, nil
}

// IndexModel indexes what ReadModel reads.
func IndexModel(path string) (*Index, error) {
	files, _, err := findModel(path)
	if err != nil {
		return nil, err
	}
	x, err := NewIndex(files...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return x, nil
}

// findModel returns the files of the model at path, which must not be released, and the checkpoint if path is a
// directory.
func findModel(path string) ([]*Staged, *Loaded, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	if !info.IsDir() {
		files := []*Staged{{path: path, size: info.Size()}}
		if m, err := readManifest(filepath.Dir(path)); err == nil && filepath.Base(path) == ModelFile {
			files = appendFile(files, filepath.Dir(path), m, FrozenFile)
		}
		return files, nil, nil
	}
	found, err := Find(filepath.Clean(path))
	if err != nil {
		return nil, nil, err
	}
	files := appendFile(nil, found.dir, found.Manifest, ModelFile)
	if files == nil {
		return nil, nil, fmt.Errorf("checkpoint %s has no %s", found.Name, ModelFile)
	}
	files[0].origin = found
	return appendFile(files, found.dir, found.Manifest, FrozenFile), found, nil
}

// appendFile appends a file of the checkpoint in dir, if its manifest lists it.
func appendFile(files []*Staged, dir string, m Manifest, name string) []*Staged {
	if info, ok := m.Files[name]; ok {
		return append(files, &Staged{path: filepath.Join(dir, name), size: info.Bytes})
	}
	return files
}

// Spec returns the shape and type of a tensor, and whether the files hold it.
func (x *Index) Spec(name string) (tensor.Spec, bool) {
	at, ok := x.byName[name]
	return at.Spec, ok
}

// Note returns one value of the files' metadata, or "".
func (x *Index) Note(key string) string { return x.notes[key] }

// Check returns an error that names the first mismatch between the files and a model. Float types may differ.
func (x *Index) Check(model []tensor.Spec) error { return matchModel(x.specs, model) }

// convertChunk is the number of elements that are converted at a time.
const convertChunk = 16 << 10

// Read calls read with the bytes of a tensor, converted to the type of want.
func (x *Index) Read(want tensor.Spec, read func(io.Reader) error) error {
	got, ok := x.byName[want.Name]
	if !ok {
		return fmt.Errorf("tensor %q is missing", want.Name)
	}
	if err := matchTensor(got.Spec, want); err != nil {
		return err
	}
	return got.file.Read(func(file *io.SectionReader) error {
		r := io.NewSectionReader(file, got.offset, byteSize(got.Spec))
		if got.Type == want.Type {
			return read(r)
		}
		n := min(want.Size(), convertChunk)
		return read(&converter{
			in: r, from: got.Type, to: want.Type, left: want.Size(), values: make([]float32, n), raw: make([]byte, 8*n),
		})
	})
}

// Copy writes the bytes of a tensor to w, converted to the type of want.
func (x *Index) Copy(want tensor.Spec, w io.Writer) error {
	return x.Read(want, func(r io.Reader) error {
		_, err := io.CopyN(w, r, byteSize(want))
		return truncatedError(err)
	})
}

// converter reads floats of one type as another.
type converter struct {
	in       io.Reader
	from, to tensor.Number
	left     int // elements
	values   []float32
	raw      []byte
	ready    bytes.Reader
}

func (c *converter) Read(p []byte) (int, error) {
	if n := min(c.left, len(c.values)); n > 0 && c.ready.Len() == 0 {
		in, out := c.raw[:n*c.from.Size()], c.raw[:n*c.to.Size()]
		if _, err := io.ReadFull(c.in, in); err != nil {
			return 0, truncatedError(err)
		}
		c.from.Read(c.values[:n], in)
		c.to.Write(out, c.values[:n])
		c.ready.Reset(out)
		c.left -= n
	}
	return c.ready.Read(p)
}
