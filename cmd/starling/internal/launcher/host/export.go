package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node/checkpoint"
)

// A Format selects what an export writes.
type Format struct {
	// Kind is .safetensors, .npz or / for a folder. If it is empty, a model that from_pretrained can read becomes a
	// folder, and any other a safetensors file.
	Kind    string `json:"kind,omitempty"`
	Average string `json:"average,omitempty"` // as for starling model export
}

// A Delivery lists the regular files whose content follows it.
type Delivery struct {
	Files  []project.File `json:"files"`
	Kind   string         `json:"kind,omitempty"`   // of an export
	Report string         `json:"report,omitempty"` // what starling model export says of it
}

func (s *server) export(ctx context.Context, f Format) (Delivery, error) {
	saved, _ := s.place.runDir().saved()
	checkpoints := s.place.runDir().checkpointsOf(saved.Training)
	if f.Kind == "" {
		e, err := checkpoint.OpenExport(checkpoints)
		if err != nil {
			return Delivery{}, err
		}
		if f.Kind = ".safetensors"; e.Described() {
			f.Kind = "/"
		}
		e.Close()
	}
	dir, err := os.MkdirTemp(string(s.place.runDir()), "export-")
	if err != nil {
		return Delivery{}, err
	}
	s.then = func() error { return os.RemoveAll(dir) }
	target := filepath.Join(dir, "model"+f.Kind)
	if f.Kind == "/" {
		target = dir + "/"
	}
	//nolint:gosec // this program
	out, err := exec.CommandContext(ctx, s.program, "model", "export", "--average="+f.Average, checkpoints, target).
		CombinedOutput()
	report := strings.TrimSpace(strings.Replace(string(out), "wrote  "+target+": ", "", 1))
	if err != nil {
		return Delivery{}, fmt.Errorf("export the model: %w: %s", err, strings.TrimPrefix(report, "starling: "))
	}
	d, err := s.deliver(dir, ".")
	d.Kind, d.Report = f.Kind, report
	return d, err
}

func (s *server) collect(_ context.Context, path string) (Delivery, error) {
	if !filepath.IsLocal(path) {
		return s.collectOutside(path)
	}
	d, err := s.deliver(s.workDir(), filepath.ToSlash(filepath.Clean(path)))
	if errors.Is(err, fs.ErrNotExist) {
		return d, fmt.Errorf("the script's folder %s has no %s", s.workDir(), path)
	}
	return d, err
}

// deliver lists the regular files at or below a path in dir, and sends their content after the reply.
func (s *server) deliver(dir, path string) (d Delivery, err error) {
	if err := fs.WalkDir(os.DirFS(dir), path, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			d.Files = append(d.Files, project.File{Path: name, Size: info.Size()})
		}
		return err
	}); err != nil {
		return Delivery{}, err
	}
	s.sendAfterReply(dir, d)
	return d, nil
}

func (s *server) sendAfterReply(dir string, d Delivery) {
	cleanUp := s.then
	s.then = func() error {
		var err error
		for i := 0; i < len(d.Files) && err == nil; i++ {
			err = sendFile(s.out, filepath.Join(dir, d.Files[i].Path), d.Files[i].Size)
		}
		return errors.Join(err, cleanUp())
	}
}

// Bytes returns the size of all files.
func (d Delivery) Bytes() (n int64) {
	for _, f := range d.Files {
		n += f.Size
	}
	return n
}

// Store writes the files below a folder.
func (d Delivery) Store(dir string, content io.Reader) error {
	for _, f := range d.Files {
		name := filepath.Join(dir, f.Path)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := StoreFile(name, f.Size, content); err != nil {
			return err
		}
	}
	return nil
}

// StoreFile replaces a file with the next bytes of a delivery.
func StoreFile(name string, size int64, content io.Reader) error {
	return disk.Replace(name, func(file *os.File) error {
		_, err := io.CopyN(file, content, size)
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w: %w", ErrConnection, err)
		}
		return errors.Join(err, disk.Sync(file))
	})
}
