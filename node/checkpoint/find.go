package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// ModelFile is the file of a checkpoint that holds the model's tensors.
const ModelFile = "model.safetensors"

// Find returns the checkpoint in dir, or the newest valid one below it. It takes no lock and writes nothing, so it can
// be used while the peer runs.
func Find(dir string) (*Loaded, error) {
	if _, err := os.Stat(filepath.Join(dir, manifestName)); !errors.Is(err, fs.ErrNotExist) {
		return (&Store{dir: filepath.Dir(dir)}).load(filepath.Base(dir))
	}
	s := &Store{dir: dir}
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	var reasons []string
	for _, name := range names {
		loaded, err := s.load(name)
		if err == nil {
			return loaded, nil
		}
		reasons = append(reasons, Skipped{name, err.Error()}.String())
	}
	if reasons == nil {
		return nil, fmt.Errorf("%s holds no checkpoint", dir)
	}
	return nil, errors.New(strings.Join(reasons, "\n"))
}

// ReadModel reads tensors and metadata from a safetensors file, a checkpoint or a directory of checkpoints.
func ReadModel(path string) (tensors []Tensor, notes map[string]string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	parse := func(r io.Reader, size int64) (err error) {
		tensors, notes, err = ReadTensors(r, size)
		return err
	}
	if info.IsDir() {
		found, err := Find(path)
		if err == nil {
			err = found.Read(ModelFile, parse)
		}
		return tensors, notes, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()
	if err := parse(file, info.Size()); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return tensors, notes, nil
}
