package checkpoint

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"time"
)

// flushChunk is the amount that is hashed and written to the disk between two pauses.
const flushChunk = 4 << 20

// SetRate limits the bytes per second that a save hashes and writes to the disk; 0, the default, is no limit. It may
// be called during a save.
func (s *Store) SetRate(bytesPerSecond int64) { s.rate.Store(bytesPerSecond) }

// writeFile writes and syncs one file, and returns its size and hash.
func (s *Store) writeFile(path string, write func(io.Writer) error) (FileInfo, error) {
	file, err := s.createFile(path)
	if err != nil {
		return FileInfo{}, err
	}
	buffered := bufio.NewWriterSize(file, 64<<10)
	if err = write(buffered); err == nil {
		err = buffered.Flush()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return FileInfo{}, err
	}
	return s.flush(path)
}

// linkFile is writeFile for staged content. It copies only on a file system without hard links.
func (s *Store) linkFile(path string, f *Staged) (FileInfo, error) {
	if f == nil || f.path == "" || os.Link(f.path, path) != nil {
		return s.writeFile(path, f.copyTo)
	}
	if f.sha256 == "" {
		if err := os.Truncate(path, f.size); err != nil {
			return FileInfo{}, err
		}
		info, err := s.flush(path)
		if err != nil {
			return info, unsyncedError{err}
		}
		f.sha256 = info.SHA256
	}
	return FileInfo{f.size, f.sha256}, nil
}

// flush hashes and syncs a file at the store's rate.
func (s *Store) flush(path string) (FileInfo, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return FileInfo{}, err
	}
	defer file.Close()
	hash, buffer := sha256.New(), make([]byte, 64<<10)
	for at := int64(0); ; at += flushChunk {
		began := time.Now()
		n, err := io.CopyBuffer(hash, io.LimitReader(file, flushChunk), buffer)
		if err != nil {
			return FileInfo{}, err
		}
		if n < flushChunk {
			return FileInfo{at + n, hex.EncodeToString(hash.Sum(nil))}, s.checkSync(file.Sync())
		}
		startWriteback(file, at, n)
		if rate := s.rate.Load(); rate > 0 {
			time.Sleep(flushChunk*time.Second/time.Duration(rate) - time.Since(began))
		}
	}
}
