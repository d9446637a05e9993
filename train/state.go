package train

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// The saved state of an SGD holds, in little-endian order: a magic string that names the version, the step, the random
// source (length and bytes) and the momentum (length and values). The SPIDER estimator appends its own magic string and
// its vectors (length and values).
const (
	stateMagic  = "SGD1"
	spiderMagic = "SPD1"
)

// State implements Trainer.
func (s *SGD) State() ([]byte, error) {
	source, err := s.source.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("state of the sample order: %w", err)
	}
	state := append([]byte(stateMagic), binary.LittleEndian.AppendUint64(nil, s.step)...)
	state = binary.LittleEndian.AppendUint32(state, uint32(len(source)))
	state = append(state, source...)
	state, err = appendArray(state, s.momentum)
	if err != nil || s.spider == nil || !s.spider.valid {
		return state, err
	}
	return appendArray(append(state, spiderMagic...), s.spider.state)
}

func appendArray(state []byte, values []float32) ([]byte, error) {
	return binary.Append(binary.LittleEndian.AppendUint32(state, uint32(len(values))), binary.LittleEndian, values)
}

// Restore implements Trainer. An error leaves the trainer unchanged. If momentum was enabled or disabled since the
// state was saved, it starts at zero. If the state has no SPIDER vectors, that estimator restarts at the next step.
func (s *SGD) Restore(state []byte) error {
	r := bytes.NewReader(state)
	magic := make([]byte, len(stateMagic))
	if _, err := r.Read(magic); err != nil || string(magic) != stateMagic {
		return fmt.Errorf("trainer state starts with %q, not %q: another trainer or version wrote it",
			magic, stateMagic)
	}
	var step uint64
	if err := binary.Read(r, binary.LittleEndian, &step); err != nil {
		return fmt.Errorf("trainer state, step: %w", err)
	}
	source, err := readArray(r, 1)
	if err != nil {
		return fmt.Errorf("trainer state, sample order: %w", err)
	}
	values, err := readArray(r, 4)
	if err != nil {
		return fmt.Errorf("trainer state, momentum: %w", err)
	}
	switched := len(values) == 0 || len(s.momentum) == 0
	if !switched && len(values) != 4*len(s.momentum) {
		return fmt.Errorf("trainer state has %d momentum values, this trainer %d: was the model changed?",
			len(values)/4, len(s.momentum))
	}
	vectors, err := s.readSpider(state[len(state)-r.Len():])
	if err != nil {
		return err
	}
	if err := s.source.UnmarshalBinary(source); err != nil {
		return fmt.Errorf("trainer state, sample order: %w", err)
	}
	s.step = step
	if s.spider != nil {
		_, err := binary.Decode(vectors, binary.LittleEndian, s.spider.state) // fails only without vectors
		s.spider.valid = err == nil
	}
	if switched {
		clear(s.momentum)
		return nil
	}
	_, err = binary.Decode(values, binary.LittleEndian, s.momentum)
	return err
}

// readSpider checks the end of a state and returns the estimator's vectors, if there are any.
func (s *SGD) readSpider(rest []byte) (vectors []byte, err error) {
	rest, found := bytes.CutPrefix(rest, []byte(spiderMagic))
	r := bytes.NewReader(rest)
	if found {
		if vectors, err = readArray(r, 4); err != nil {
			return nil, fmt.Errorf("trainer state, estimator: %w", err)
		}
		if got, want := len(vectors)/4, 2*len(s.grad); got != want {
			return nil, fmt.Errorf("trainer state has %d estimator values, this trainer %d: was the model changed?", got, want)
		}
	}
	if r.Len() > 0 {
		return nil, fmt.Errorf("trainer state has %d bytes too many", r.Len())
	}
	return vectors, nil
}

// readArray reads a length, followed by that many values of width bytes each.
func readArray(r *bytes.Reader, width int) ([]byte, error) {
	var count uint32
	if err := binary.Read(r, binary.LittleEndian, &count); err != nil {
		return nil, err
	}
	if int64(count)*int64(width) > int64(r.Len()) {
		return nil, fmt.Errorf("%d values announced, %d bytes left", count, r.Len())
	}
	array := make([]byte, int(count)*width)
	_, err := r.Read(array)
	if len(array) == 0 {
		err = nil // reading 0 bytes at the end returns io.EOF
	}
	return array, err
}
