package protocol

import (
	"encoding/hex"
	"fmt"
	"math/bits"
	"strings"
)

// MaxParts is the highest number of parts into which a trainer divides its training set.
const MaxParts = 1024

// Coverage says which parts of a training set no peer has trained yet. The zero value describes no training set. The
// JSON names are part of the checkpoint format.
type Coverage struct {
	Samples uint64  `json:"samples"`
	Key     uint32  `json:"key"`   // equal for trainers that divide the same samples in the same way
	Parts   int     `json:"parts"` // of about equal size
	Missing PartSet `json:"missing"`
}

// A PartSet has bit i%8 of byte i/8 set if it contains part i. It does not end with a zero byte.
type PartSet string

// MarshalText returns the bytes in hexadecimal.
func (s PartSet) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(s)), nil }

// UnmarshalText is the inverse of MarshalText.
func (s *PartSet) UnmarshalText(text []byte) error {
	decoded, err := hex.AppendDecode(nil, text)
	if err != nil {
		return fmt.Errorf("set of parts: %w", err)
	}
	*s = partSet(decoded)
	return nil
}

func partSet(b []byte) PartSet { return PartSet(strings.TrimRight(string(b), "\x00")) }

// Valid reports whether c describes a training set, and only parts of that are missing.
func (c Coverage) Valid() bool {
	if c.Samples == 0 || c.Samples > MaxPosition || c.Parts < 1 || c.Parts > MaxParts {
		return false
	}
	last := len(c.Missing) - 1
	return last < 0 || c.Missing[last] != 0 && 8*last+bits.Len8(c.Missing[last]) <= c.Parts
}

// SameData reports whether the parts of two coverages hold the same samples.
func (c Coverage) SameData(other Coverage) bool {
	other.Missing = c.Missing
	return c == other
}

// With returns c after the training that other describes. Training on other data changes nothing.
func (c Coverage) With(other Coverage) Coverage {
	if !c.SameData(other) || c.Missing == other.Missing {
		return c
	}
	both := make([]byte, min(len(c.Missing), len(other.Missing)))
	for i := range both {
		both[i] = c.Missing[i] & other.Missing[i]
	}
	c.Missing = partSet(both)
	return c
}

// MissingShare returns the share of the parts that is missing.
func (c Coverage) MissingShare() float64 {
	count := 0
	for _, b := range []byte(c.Missing) {
		count += bits.OnesCount8(b)
	}
	return float64(count) / float64(max(c.Parts, 1))
}

func (l *line) coverage(c Coverage) *line {
	if c.Samples == 0 {
		return l
	}
	return l.uint("samples", c.Samples).uint("key", uint64(c.Key)).int("parts", int64(c.Parts)).
		bytes("missing", []byte(c.Missing))
}

func (f *fields) coverage() Coverage {
	return Coverage{f.uint("samples"), uint32(f.uint("key")), int(f.int("parts")), PartSet(f.bytes("missing"))}
}
