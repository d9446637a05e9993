package checkpoint

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
)

// Spool stages files that are too large for memory. Staging neither hashes nor syncs, so it runs at the speed of the
// page cache. The zero Spool uses the directory for temporary files.
type Spool struct {
	dir      string
	store    *Store    // of dir, or nil
	reserved *Reserved // see Into
	inMemory bool      // see Store.SetHolder
}

// Spool returns a spool whose files enter the checkpoints of s without a copy. s may be nil.
func (s *Store) Spool() Spool {
	if s == nil {
		return Spool{}
	}
	return Spool{dir: s.dir, store: s}
}

// Staged is the immutable, reference-counted content of a file. It outlives the checkpoints that contain it. A nil
// Staged is empty.
type Staged struct {
	size    int64
	path    string      // empty if content is set; the file may be longer than size until it is synced
	content io.ReaderAt // in memory, or an unlinked file
	sha256  string      // set once the file at path is synced
	origin  *Loaded     // the checkpoint in which findModel has found it, or nil
	shares  atomic.Int32
}

// maxInMemory is the size up to which staged content needs no file.
const maxInMemory = 1 << 20

// InMemory stages content, which must not be modified afterwards.
func InMemory(content []byte) *Staged {
	return &Staged{size: int64(len(content)), content: bytes.NewReader(content)}
}

// Write stages the output of write. It calls write again each time the store has made room; see Store.SetMakeRoom.
func (s Spool) Write(write func(io.Writer) error) (*Staged, error) {
	staged, err := s.writeOnce(write)
	for err != nil && s.makeRoom(err) {
		staged, err = s.writeOnce(write)
	}
	if s.store.needsMemory(err) {
		return Spool{inMemory: true}.writeOnce(write)
	}
	return staged, err
}

func (s Spool) makeRoom(failure error) bool {
	if s.store == nil || !s.store.mayMakeRoom.Load() { // it must not wait for a save then
		return false
	}
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	return s.store.makeRoom(failure)
}

func (s Spool) writeOnce(write func(io.Writer) error) (*Staged, error) {
	w := &spoolWriter{spool: s}
	buffered := bufio.NewWriterSize(w, 64<<10)
	err := write(buffered)
	if err == nil {
		err = buffered.Flush()
	}
	staged := w.close()
	if err = cmp.Or(w.err, err); err != nil {
		staged.Release()
		return nil, err
	}
	return staged, nil
}

// Scratch creates a temporary file that belongs to no checkpoint, and is deleted when it is closed.
func (s Spool) Scratch() (*os.File, error) {
	file, err := os.CreateTemp(s.dir, savingPrefix)
	if err == nil {
		_ = os.Remove(file.Name()) // Windows refuses; Open removes it later
	}
	return file, err
}

// Adopt stages a file of a checkpoint, by a hard link if possible.
func (s Spool) Adopt(l *Loaded, name string) (staged *Staged, err error) {
	if info := l.Manifest.Files[name]; s.dir != "" && info.Bytes > maxInMemory {
		path := filepath.Join(s.dir, savingPrefix+l.Name+"-"+name)
		if os.Link(filepath.Join(l.dir, name), path) == nil {
			return &Staged{size: info.Bytes, path: path, sha256: info.SHA256}, nil
		}
	}
	err = l.Read(name, func(r io.Reader, _ int64) error {
		staged, err = s.writeOnce(func(w io.Writer) error {
			_, err := io.Copy(w, r)
			return err
		})
		return err
	})
	return staged, err
}

// spoolWriter writes to memory, and to a file once the content exceeds maxInMemory.
type spoolWriter struct {
	spool    Spool
	head     []byte
	file     *os.File
	unlinked bool
	size     int64
	err      error
}

func (w *spoolWriter) Write(p []byte) (n int, err error) {
	if w.size += int64(len(p)); w.size <= maxInMemory {
		w.head = append(w.head, p...)
		return len(p), nil
	}
	if w.file == nil {
		if w.file, w.err = w.spool.create(); w.err == nil {
			// Open cleans up a store after a kill, but nothing cleans up the directory for temporary files.
			w.unlinked = w.spool.inMemory || w.spool.dir == "" && os.Remove(w.file.Name()) == nil
			_, w.err = w.file.Write(w.head)
		}
	}
	if w.err == nil {
		n, w.err = w.file.Write(p)
	}
	return n, w.err
}

func (w *spoolWriter) close() *Staged {
	switch {
	case w.file == nil:
		return InMemory(w.head)
	case w.unlinked:
		return &Staged{size: w.size, content: w.file}
	}
	w.err = cmp.Or(w.err, w.file.Close())
	return &Staged{size: w.size, path: w.file.Name()}
}

// Size returns the length of the content.
func (f *Staged) Size() int64 {
	if f == nil {
		return 0
	}
	return f.size
}

// Read calls read with the content.
func (f *Staged) Read(read func(*io.SectionReader) error) error {
	if f == nil {
		f = InMemory(nil)
	}
	if f.content != nil {
		return read(io.NewSectionReader(f.content, 0, f.size))
	}
	file, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer file.Close()
	return read(io.NewSectionReader(file, 0, f.size))
}

// Bytes returns a copy of the content.
func (f *Staged) Bytes() ([]byte, error) {
	content := make([]byte, f.Size())
	return content, f.Read(func(r *io.SectionReader) error {
		_, err := io.ReadFull(r, content)
		return err
	})
}

func (f *Staged) copyTo(w io.Writer) error {
	return f.Read(func(r *io.SectionReader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// Retain returns f, which then needs one more Release.
func (f *Staged) Retain() *Staged {
	if f != nil {
		f.shares.Add(1)
	}
	return f
}

// Release drops a reference, and deletes the file with the last one.
func (f *Staged) Release() {
	if f == nil || f.shares.Add(-1) >= 0 {
		return
	}
	if file, ok := f.content.(io.Closer); ok {
		_ = file.Close() // its content is no longer needed
	} else if f.path != "" {
		_ = os.Remove(f.path) // Open tries again
	}
}
