package checkpoint

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
)

const (
	// stateFile is the state of a training script. It is opaque, except that it may end with a catalog of averages.
	stateFile = "trainer.bin"
	// catalogEnd follows the catalog's JSON text and the length of that text.
	catalogEnd = "\x00starling averages 1\n"
)

// average locates an averaged copy of the model, or of a part of it, in the stateFile.
type average struct {
	Name    string `json:"name"`
	Tensors map[string]struct {
		DType  tensor.Number `json:"dtype"`
		Shape  []int         `json:"shape"`
		Offset int64         `json:"offset"`
	} `json:"tensors"`
}

// Averages returns the names of the averaged models that the checkpoint holds. If their catalog is invalid it returns
// none, and UseAverage gives the reason.
func (e *Export) Averages() (names []string) {
	all, _ := e.catalog()
	for _, a := range all {
		names = append(names, a.Name)
	}
	return names
}

// UseAverage makes the export write the tensors of an averaged model, in their own types. Tensors that it lacks, such
// as frozen ones, stay those of the model. It returns the number of tensors that it has replaced, and of all.
func (e *Export) UseAverage(name string) (replaced, all int, err error) {
	averages, err := e.catalog()
	if err != nil {
		return 0, 0, fmt.Errorf("read the catalog of averages in %s: %w", stateFile, err)
	}
	at := slices.IndexFunc(averages, func(a average) bool { return a.Name == name })
	switch {
	case len(averages) == 0:
		return 0, 0, errors.New("it holds no averaged model: register a copy of the model with mesh.state.add, " +
			"resume the script, and export from the folder of checkpoints")
	case at < 0:
		return 0, 0, fmt.Errorf("it holds no averaged model %q: its averages are %.80q", name, e.Averages())
	}
	places, err := e.locate(averages[at])
	if err != nil {
		return 0, 0, fmt.Errorf("the average %q: %w", name, err)
	}
	e.averaged = map[string]bool{}
	for _, place := range places {
		e.index.byName[place.Name], e.averaged[place.Name] = place, true
	}
	return len(places), len(e.index.specs), nil
}

// locate checks the tensors of an average against the model and the size of the file.
func (e *Export) locate(a average) (places []location, err error) {
	for name, t := range a.Tensors {
		got := tensor.Spec{Name: name, Shape: t.Shape, Type: t.DType}
		want, ok := e.index.Spec(name)
		if !ok {
			return nil, fmt.Errorf("tensor %.80q is not in the model", name)
		}
		if err := matchTensor(got, want); err != nil {
			return nil, err
		}
		if t.Offset < 0 || t.Offset > e.state.size-byteSize(got) {
			return nil, fmt.Errorf("tensor %q lies outside %s", name, stateFile)
		}
		places = append(places, location{got, e.state, t.Offset})
	}
	return places, nil
}

func (e *Export) catalog() (averages []average, err error) {
	if e.state == nil {
		return nil, nil
	}
	err = e.state.Read(func(r *io.SectionReader) error {
		tail := make([]byte, 8+len(catalogEnd))
		end := r.Size() - int64(len(tail))
		if end < 0 {
			return nil
		}
		if _, err := r.ReadAt(tail, end); err != nil || string(tail[8:]) != catalogEnd {
			return err
		}
		size := binary.LittleEndian.Uint64(tail)
		if size > uint64(min(end, maxHeaderBytes)) {
			return fmt.Errorf("it claims %d bytes", size)
		}
		return json.NewDecoder(io.NewSectionReader(r, end-int64(size), int64(size))).Decode(&averages)
	})
	if err != nil {
		return nil, err
	}
	return averages, nil
}

// readAveraged replaces the values of the tensors that UseAverage has selected.
func (e *Export) readAveraged(tensors []Tensor) error {
	for i, t := range tensors {
		if !e.averaged[t.Name] {
			continue
		}
		spec, _ := e.index.Spec(t.Name)
		raw := bytes.NewBuffer(make([]byte, 0, byteSize(spec)))
		if err := e.index.Copy(spec, raw); err != nil {
			return err
		}
		tensors[i] = Tensor{Name: t.Name, Shape: t.Shape, Type: spec.Type, Raw: raw.Bytes()}
	}
	return nil
}
