package main

import (
	"archive/zip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/tensor"
)

const (
	adapterTensor = "q.lora_A.default.weight"
	adapterPlan   = `{"weights": {"adapter_model.safetensors": {"q.lora_A.weight": "` + adapterTensor + `"}}}`
)

// adapterCheckpoint returns a checkpoint whose archive has a plan and more files. Without a plan it has no archive.
func adapterCheckpoint(t *testing.T, plan string, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	store, err := checkpoint.Open(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	files := []checkpoint.File{{Name: checkpoint.ModelFile, Write: func(w io.Writer) error {
		return checkpoint.WriteTensors(w, []checkpoint.Tensor{{Name: adapterTensor, Values: []float32{3}}}, nil)
	}}, {Name: checkpoint.ExportFile, Write: func(w io.Writer) error {
		archive := zip.NewWriter(w)
		for _, name := range append(names, "starling.json") {
			file, err := archive.Create(name)
			if err == nil {
				_, err = io.WriteString(file, plan)
			}
			if err != nil {
				return err
			}
		}
		return archive.Close()
	}}}
	if plan == "" {
		files = files[:1]
	}
	saved, err := store.Save(checkpoint.Manifest{}, files...)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, saved.Name)
}

func TestExportWritesOnlyDataFilesInItsDirectory(t *testing.T) {
	root := t.TempDir()
	bad := []string{"../a.json", root + "/b.json", `..\c.json`, ".d.json", "e.py", "f.bin", "model.safetensors"}
	from := adapterCheckpoint(t, adapterPlan, append(bad, "config.json")...)
	report, err := exportModel(io.Discard, from+"/", root+"/out", "")
	if err != nil || strings.Count(report, "skipped") != len(bad) {
		t.Fatal(report, err)
	}
	outside, _ := os.ReadDir(root)
	if inside, _ := os.ReadDir(root + "/out"); len(outside) != 1 || len(inside) != 2 {
		t.Errorf("wrote %v and %v", outside, inside)
	}
	index, err := checkpoint.IndexModel(filepath.Join(root, "out", checkpoint.AdapterFile))
	if err == nil {
		err = index.Check([]tensor.Spec{{Name: adapterTensor, Type: tensor.F32}})
	}
	if err != nil {
		t.Errorf("train.initial cannot read the export: %v", err)
	}
}

func TestExportRefusals(t *testing.T) {
	used := t.TempDir()
	if _, err := exportModel(io.Discard, adapterCheckpoint(t, adapterPlan), used, ""); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ plan, dir, want string }{
		{"", t.TempDir(), "untrained adapter"},
		{"{", t.TempDir(), "starling.json"},
		{`{"weights": {"../a.safetensors": {}}}`, t.TempDir(), "not a valid name"},
		{`{"weights": {"a.safetensors": {"x": "y"}}}`, t.TempDir(), "lacks the tensor y"},
		{`{"weights": {"model.safetensors": {}}}`, used, "of another model"},
		{adapterPlan, adapterCheckpoint(t, ""), "is a checkpoint"},
	} {
		if _, err := exportModel(io.Discard, adapterCheckpoint(t, c.plan), c.dir, ""); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("plan %s: got %v, want %q", c.plan, err, c.want)
		}
	}
}

func TestAnAdapterInOneFileIsAValidInitialModel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "one.safetensors")
	if _, err := exportModel(io.Discard, adapterCheckpoint(t, adapterPlan), path, ""); err != nil {
		t.Fatal(err)
	}
	index, err := checkpoint.IndexModel(path)
	if err == nil {
		err = index.Check([]tensor.Spec{{Name: adapterTensor, Type: tensor.F32}})
	}
	if err != nil {
		t.Error(err)
	}
}
