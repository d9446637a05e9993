package host

// This file moves a checkpoint or a whole peer from one folder to another.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/checkpoint"
)

const manifestFile = "manifest.json"

// sendCheckpoint delivers the newest checkpoint. It opens all files first, because the agent may delete them.
func (s *server) sendCheckpoint() (d Delivery, err error) {
	_, folder := s.place.runDir().saved()
	entries, err := os.ReadDir(folder)
	if err != nil {
		return d, fmt.Errorf("it has no checkpoint: %w", err)
	}
	var files []*os.File
	s.then = func() (failure error) {
		for i, file := range files {
			if err == nil && failure == nil {
				_, failure = io.CopyN(s.out, file, d.Files[i].Size)
			}
			_ = file.Close() // it was only read
		}
		return failure
	}
	for _, entry := range entries {
		file, err := os.Open(filepath.Join(folder, entry.Name()))
		if err != nil {
			return d, err
		}
		files = append(files, file)
		info, err := file.Stat()
		if err != nil {
			return d, err
		}
		d.Files = append(d.Files, project.File{Path: entry.Name(), Size: info.Size()})
	}
	return d, nil
}

// restore makes the checkpoint that follows the request the peer's only one, unless the peer has trained further.
func (s *server) restore(_ context.Context, d Delivery) (Saved, error) {
	content := &io.LimitedReader{R: s.in, N: d.Bytes()}
	defer func() { _, _ = io.Copy(io.Discard, content) }() // the client reads the reply when it has sent everything
	dir := s.place.runDir()
	if err := s.create(string(dir)); err != nil {
		return Saved{}, err
	}
	store, err := checkpoint.Open(dir.path(CheckpointsDir), 1) // for its lock
	if err != nil {
		return Saved{}, err
	}
	defer store.Close()
	arriving := dir.path("arriving")
	defer os.RemoveAll(arriving)
	if err := cmp.Or(os.RemoveAll(arriving), d.Store(arriving, content)); err != nil {
		return Saved{}, err
	}
	loaded, err := checkpoint.Find(arriving)
	if err != nil {
		return Saved{}, fmt.Errorf("the checkpoint is damaged: %w", err)
	}
	arrived := dir.describeSaved(arriving, loaded.Manifest)
	if own, _ := dir.saved(); arrived.Compare(own) < 0 {
		return own, nil
	}
	return arrived, dir.replaceCheckpoints(arriving, loaded.Manifest)
}

// replaceCheckpoints gives the checkpoint to a new identity. Its former owner may still run on a lost host, and it may
// list this peer's present identity as a neighbour.
func (d runDir) replaceCheckpoints(folder string, m checkpoint.Manifest) error {
	key, err := gossip.LoadOrCreateKey(filepath.Join(folder, IdentityFile))
	if err != nil {
		return err
	}
	m.Peer = string(key.Peer())
	m.Moved = true
	if err := WriteJSON(filepath.Join(folder, manifestFile), m); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(folder, IdentityFile), d.path(IdentityFile)); err != nil {
		return err
	}
	target := filepath.Join(d.checkpointsOf(d.trainingOf(m)), fmt.Sprintf("ckpt-%08d", m.Steps))
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	if err := cmp.Or(os.RemoveAll(target), os.Rename(folder, target)); err != nil {
		return err
	}
	for _, other := range d.checkpoints() {
		if other != target {
			err = errors.Join(err, os.RemoveAll(other))
		}
	}
	return err
}

// adopt renames the folder that a peer of this run had on this host, as under an earlier ssh port. It leaves the
// folders with the taken names alone, because hosts may share a file system. It returns the former name, or "".
func (s *server) adopt(ctx context.Context, taken []string) (string, error) {
	parent := filepath.Dir(s.place.Dir)
	entries, _ := os.ReadDir(parent) // a new host has none
	var best Saved
	former := &server{}
	for _, entry := range entries {
		p := Place{Dir: filepath.Join(parent, entry.Name()), Run: s.place.Run}
		isFree := p.Dir != s.place.Dir && !slices.Contains(taken, entry.Name())
		if saved, _ := p.runDir().saved(); isFree && saved.Compare(best) > 0 {
			best = saved
			former.place = p
		}
	}
	if best.Steps == 0 {
		return "", nil
	}
	if err := former.stop(ctx); err != nil {
		return "", err
	}
	lock, err := Acquire(former.place.runDir().path(lockFile), SaveGrace)
	if err != nil {
		return "", err
	}
	defer func() { _ = checkpoint.Unlock(lock) }()
	_ = os.Rename(s.place.Dir, fmt.Sprintf("%s.old-%d", s.place.Dir, time.Now().Unix())) // usually there is none
	return filepath.Base(former.place.Dir), os.Rename(former.place.Dir, s.place.Dir)
}

// Holder returns the checkpoint.Holder of the run in a folder. A detached shell keeps each file open while heldFile
// exists.
func Holder(folder string) checkpoint.Holder {
	return func(file *os.File) (string, error) {
		mark := runDir(folder).path(heldFile)
		if err := os.WriteFile(mark, nil, 0o600); err != nil {
			return "", err
		}
		//nolint:gosec,noctx // a constant script, which outlives this process
		cmd := exec.Command("/bin/sh", "-c", `while [ -e "$0" ]; do /bin/sleep 1; done`, mark)
		cmd.Stdin = file
		detach(cmd)
		if err := cmd.Start(); err != nil {
			return "", err
		}
		path := fmt.Sprintf("/proc/%d/fd/0", cmd.Process.Pid)
		return path, cmd.Process.Release()
	}
}

// isHeld reports whether a checkpoint is in memory, or was.
func isHeld(folder string) bool {
	target, _ := os.Readlink(filepath.Join(folder, manifestFile)) // usually it is a regular file
	return strings.HasPrefix(target, "/proc/")
}

// freeMemory deletes the checkpoints that are in memory.
func (d runDir) freeMemory() (err error) {
	for _, folder := range d.checkpoints() {
		if isHeld(folder) {
			err = errors.Join(err, os.RemoveAll(folder))
		}
	}
	return errors.Join(err, remove(d.path(heldFile)))
}
