package checkpoint

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/train/tensor"
)

// Files for Hugging Face's libraries.
const (
	// ExportFile is a zip archive in a checkpoint, with a model's configuration files and a plan of its weights files.
	ExportFile = "export.zip"
	// AdapterFile is the weights file of a peft adapter.
	AdapterFile = "adapter_model.safetensors"

	planFile  = "starling.json"
	otherFile = "other.safetensors" // the tensors that the plan leaves out
)

const (
	maxExportBytes = 256 << 20 // unpacked
	maxExportFiles = 256
	maxGrowth      = 16 // of the weights, through copies of tied tensors

	// sourceNote prefixes the metadata keys that give the name of a renamed tensor in its checkpoint.
	sourceNote = "starling.source."
)

// dataFile matches the names that an export may write. It admits no code, pickle, hidden file or parent directory.
var dataFile = regexp.MustCompile(`^(\w[\w.-]*/){0,3}\w[\w.-]*\.(json|txt|jinja|model|spm|tiktoken|codes|safetensors)$`)

func exportable(name string) bool {
	return dataFile.MatchString(name) && filepath.IsLocal(name) && path.Base(name) != manifestName
}

// Export converts a model to the files that other programs read. It holds no tensor in memory.
type Export struct {
	index *Index
	state *Staged // of the training script; nil if there is none
	open  []*os.File
	plan  struct {
		Weights map[string]map[string]string `json:"weights"` // by file and exported name: the name in the checkpoint
		Error   string                       `json:"error"`   // why the script could not make a plan
	}
	files    []File
	averaged map[string]bool // the tensors that UseAverage has replaced
	// Skipped lists the files of the archive whose names are not those of data files.
	Skipped []string
}

// OpenExport opens what ReadModel reads.
func OpenExport(name string) (*Export, error) {
	if IsCheckpoint(filepath.Dir(name)) && filepath.Base(name) == ModelFile {
		if _, err := os.Stat(filepath.Join(filepath.Dir(name), ExportFile)); err == nil {
			name = filepath.Dir(name)
		}
	}
	e := &Export{}
	if err := e.load(name); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

func (e *Export) load(name string) error {
	files, found, err := findModel(name)
	if err != nil {
		return err
	}
	files = withBuffers(files, found)
	if found != nil {
		if state := appendFile(nil, found.dir, found.Manifest, stateFile); state != nil {
			e.state = state[0]
		}
	}
	for _, f := range append(slices.Clip(files), e.state) { // a running agent may delete the checkpoint during the export
		if f == nil {
			continue
		}
		file, err := os.Open(f.path)
		if err != nil {
			return err
		}
		f.content, e.open = file, append(e.open, file)
	}
	if e.index, err = NewIndex(files...); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	e.index.specs = slices.DeleteFunc(e.index.specs, func(s tensor.Spec) bool { return hidden(s.Name) })
	if found == nil || found.Manifest.Files[ExportFile].Bytes == 0 {
		return nil
	}
	return found.Read(ExportFile, e.readArchive)
}

// Close closes the files of the model.
func (e *Export) Close() {
	for _, file := range e.open {
		_ = file.Close() // it was only read
	}
}

// IsCheckpoint reports whether dir has the manifest of a checkpoint.
func IsCheckpoint(dir string) bool {
	_, err := readManifest(dir)
	return err == nil
}

func (e *Export) readArchive(r io.Reader, _ int64) error {
	packed, err := io.ReadAll(io.LimitReader(r, maxExportBytes))
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return err
	}
	left := uint64(maxExportBytes)
	for i, f := range archive.File {
		if i >= maxExportFiles || f.UncompressedSize64 > left {
			return fmt.Errorf("it holds more than %d files or %s", maxExportFiles, Size(maxExportBytes))
		}
		left -= f.UncompressedSize64
		if !exportable(f.Name) || path.Ext(f.Name) == ".safetensors" {
			e.Skipped = append(e.Skipped, f.Name)
			continue
		}
		content, err := fs.ReadFile(archive, f.Name)
		if f.Name != planFile {
			e.files = append(e.files, Bytes(f.Name, content))
		} else if err == nil {
			err = json.Unmarshal(content, &e.plan)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return e.checkPlan()
}

func (e *Export) checkPlan() error {
	left := int64(0)
	for _, s := range e.index.specs {
		left += maxGrowth * byteSize(s)
	}
	for file, names := range e.plan.Weights {
		if !exportable(file) || path.Ext(file) != ".safetensors" || file == otherFile {
			return fmt.Errorf("%.80q is not a valid name for a weights file", file)
		}
		for _, source := range names {
			s, ok := e.index.Spec(source)
			if !ok {
				e.plan.Error = fmt.Sprintf("the checkpoint lacks the tensor %s", source)
			}
			left -= byteSize(s)
		}
	}
	if left < 0 || len(e.plan.Weights) > maxExportFiles {
		return errors.New("its plan has too many files or copies of tensors")
	}
	return nil
}

// Described reports whether the model came with a configuration for from_pretrained.
func (e *Export) Described() bool { return len(e.plan.Weights) > 0 }

// Directory returns the files of a model directory. Their names are relative and use slashes.
func (e *Export) Directory() ([]File, error) {
	if e.plan.Error != "" {
		return nil, fmt.Errorf("the model cannot be written for from_pretrained: %.300q: call save_pretrained in the "+
			"script, or export to a .safetensors file", e.plan.Error)
	}
	if !e.Described() {
		return []File{e.weights(ModelFile, e.rest(nil))}, nil
	}
	var files []File
	for _, name := range slices.Sorted(maps.Keys(e.plan.Weights)) {
		files = append(files, e.weights(name, e.planned(name)))
	}
	if rest := e.rest(e.plan.Weights); len(rest) > 0 {
		files = append(files, e.weights(otherFile, rest))
	}
	return append(files, e.files...), nil
}

// Single returns one safetensors file with all tensors, and their number. If the model is one adapter, its tensors
// appear under their own names and under those that peft reads, because loaders skip unknown names silently.
func (e *Export) Single() (File, int) {
	if len(e.plan.Weights) == 1 && e.plan.Weights[AdapterFile] != nil && e.plan.Error == "" {
		renamed := slices.DeleteFunc(e.planned(AdapterFile), func(t renaming) bool { return e.index.Has(t.name) })
		all := append(renamed, e.rest(nil)...)
		return e.weights(AdapterFile, all), len(all)
	}
	return e.weights(ModelFile, e.rest(nil)), len(e.index.specs)
}

// peftName matches the name that a tensor of an adapter has in memory, which peft skips when it reads a file.
var peftName = regexp.MustCompile(`\.lora_[AB]\.[^.]+\.weight$|(^|\.)prompt_encoder\.`)

// HasAdapter reports whether the checkpoint holds a peft adapter.
func (e *Export) HasAdapter() bool {
	return slices.ContainsFunc(e.index.specs, func(s tensor.Spec) bool { return peftName.MatchString(s.Name) })
}

// renaming is a tensor's name in an exported file and in the checkpoint.
type renaming struct{ name, source string }

func (e *Export) planned(file string) (all []renaming) {
	for _, name := range slices.Sorted(maps.Keys(e.plan.Weights[file])) {
		all = append(all, renaming{name, e.plan.Weights[file][name]})
	}
	return all
}

// rest returns the tensors that are in none of the files.
func (e *Export) rest(files map[string]map[string]string) (rest []renaming) {
	used := map[string]bool{}
	for _, names := range files {
		for _, source := range names {
			used[source] = true
		}
	}
	for _, s := range e.index.specs {
		if !used[s.Name] {
			rest = append(rest, renaming{s.Name, s.Name})
		}
	}
	return rest
}

func (e *Export) weights(file string, tensors []renaming) File {
	notes := maps.Clone(e.index.notes)
	maps.DeleteFunc(notes, func(key, _ string) bool { return strings.HasPrefix(key, sourceNote) })
	notes["format"] = "pt" // transformers requires it
	specs := make([]tensor.Spec, len(tensors))
	for i, t := range tensors {
		specs[i] = e.index.byName[t.source].Spec
		if specs[i].Name = t.name; t.name != t.source {
			notes[sourceNote+t.name] = t.source
		}
	}
	return File{file, func(out io.Writer) error {
		return StreamTensors(out, specs, notes, func(i int, w io.Writer) error {
			return e.index.Copy(e.index.byName[tensors[i].source].Spec, w)
		})
	}}
}
