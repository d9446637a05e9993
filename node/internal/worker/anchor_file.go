package worker

import (
	"os"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/tensor"
)

// anchorFile is a retention.Storage on disk.
type anchorFile struct {
	spool checkpoint.Spool
	file  *os.File // nil until the first Write
	raw   []byte
}

func (a *anchorFile) buffer(values int) []byte {
	if len(a.raw) < 4*values {
		a.raw = make([]byte, 4*values)
	}
	return a.raw[:4*values]
}

func (a *anchorFile) Write(lo int, x []float32) (err error) {
	if a.file == nil {
		if a.file, err = a.spool.Scratch(); err != nil {
			return err
		}
	}
	raw := a.buffer(len(x))
	tensor.F32.Write(raw, x)
	_, err = a.file.WriteAt(raw, 4*int64(lo))
	return err
}

func (a *anchorFile) Read(lo int, x []float32) error {
	raw := a.buffer(len(x))
	if _, err := a.file.ReadAt(raw, 4*int64(lo)); err != nil {
		return err
	}
	tensor.F32.Read(x, raw)
	return nil
}

func (a *anchorFile) Release() {
	if a.file != nil {
		_ = a.file.Close() // its content is no longer needed
	}
	*a = anchorFile{spool: a.spool}
}
