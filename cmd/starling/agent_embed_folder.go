package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node/checkpoint"
)

// unsafeInName matches the characters of a run's name that the name of its folder leaves out.
var unsafeInName = regexp.MustCompile(`^\.+|[^\w.-]+`)

// folderName returns the default folder. That of an invitation depends on its key, because runs may share a name.
func (e *embedded) folderName(run string) string {
	suffix := ""
	if inv := e.invitation; inv != nil {
		sum := sha256.Sum256(append([]byte("folder"), inv.Key...))
		run, suffix = inv.Run, fmt.Sprintf(".%x", sum[:3])
	}
	name := unsafeInName.ReplaceAllString(run, "_")
	return filepath.Join(launcher.StateDir, "start", name[:min(len(name), 64)]+suffix)
}

// claimFolder selects the peer's folder and locks it. Several processes that join from one directory get a folder each.
//
// There are two locks. An agent holds owner.lock while its parent lives, and agent.lock until it has saved. The agent
// of a restarted kernel therefore waits for its predecessor, but not for the agent of another process.
func (e *embedded) claimFolder(ctx context.Context, run string) (release func(), err error) {
	numbered := e.folder == "" && e.invitation != nil
	if e.folder == "" {
		e.folder = e.folderName(cmp.Or(run, embeddedRun))
	}
	if e.folder, err = filepath.Abs(e.folder); err != nil { // messages must hold after the script changes its directory
		return nil, err
	}
	owner, err := lockIn(e.folder, "owner.lock")
	for first, n := e.folder, 2; numbered && errors.Is(err, checkpoint.ErrLocked); n++ {
		e.folder = first + "." + strconv.Itoa(n)
		owner, err = lockIn(e.folder, "owner.lock")
	}
	if errors.Is(err, checkpoint.ErrLocked) {
		return nil, usage("another process is training in %s: stop it, pass its invitation to join its run, or give "+
			"this run another name or folder", e.folder)
	}
	if err != nil {
		return nil, err
	}
	disown := sync.OnceFunc(func() { _ = checkpoint.Unlock(owner) })
	context.AfterFunc(ctx, disown)
	agent, err := e.awaitPredecessor(ctx)
	if err != nil {
		disown()
		return nil, err
	}
	return func() {
		disown()
		_ = checkpoint.Unlock(agent)
	}, nil
}

// awaitPredecessor takes agent.lock, as soon as the agent of an ended process has released it.
func (e *embedded) awaitPredecessor(ctx context.Context) (*os.File, error) {
	for tries := 1; ; tries++ {
		file, err := lockIn(e.folder, "agent.lock")
		if !errors.Is(err, checkpoint.ErrLocked) {
			return file, err
		}
		if tries == 20 {
			e.say("waiting    for the previous agent of %s, which is saving its model", e.folder)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// lockIn locks a file in a folder. If it creates the folder, it hides it from Git, because it will hold the run key.
func lockIn(folder, name string) (*os.File, error) {
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return nil, fmt.Errorf("%w: give starling.start a folder that it can write", err)
		}
		if err := disk.HideFromGit(folder); err != nil {
			return nil, err
		}
	}
	file, err := os.OpenFile(filepath.Join(folder, name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w: give starling.start a folder that it can write", err)
	}
	if errors.Is(checkpoint.Lock(file), checkpoint.ErrLocked) { // the agent warns of a file system without locks
		return nil, errors.Join(checkpoint.ErrLocked, file.Close())
	}
	return file, nil
}

// lastingPort returns a free port for a new configuration, or 0. Invitations must outlast a restart, so the port is
// fixed, and lies below those that the system hands out to other programs.
func lastingPort() uint16 {
	const first, count = 20000, 12000
	offset := time.Now().UnixMicro() // so that runs that are created one after another get different ports
	for i := range int64(20) {
		port := uint16(first + (offset+i)%count)
		if listener, err := net.Listen("tcp", ":"+strconv.Itoa(int(port))); err == nil && listener.Close() == nil {
			return port
		}
	}
	return 0
}
