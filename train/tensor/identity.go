package tensor

import (
	"fmt"
	"regexp"
	"slices"
)

// Identity is what a trainer says about its model besides the declared tensors. Peers must agree on all but Samples.
type Identity struct {
	// Base lists frozen tensors that only the trainer holds. It may also list declared ones, to fix their order.
	Base []Hashed `json:"base,omitempty"`
	// HalfHash identifies the float16 copy of the base, whose hashes differ. IsHalf says that the trainer holds that copy.
	HalfHash string `json:"half_hash,omitempty"`
	IsHalf   bool   `json:"is_half,omitempty"`
	// PackedHash identifies a base with double quantisation, without the scales that other GPUs round differently.
	PackedHash string `json:"packed_hash,omitempty"`
	// Settings change the meaning of the parameters, like the scale of a LoRA adapter.
	Settings map[string]string `json:"settings,omitempty"`
	// Withholds says that the trainer does not average some buffers that its earlier versions averaged.
	Withholds bool `json:"withholds,omitempty"`
	// Samples is the number of the peer's own training samples, or 0 if the trainer does not declare it.
	Samples uint64 `json:"samples,omitempty"`
}

// Hashed is a tensor that is known by the hash of its values.
type Hashed struct {
	Name  string `json:"name"`
	Shape []int  `json:"shape"`
	Hash  string `json:"hash"`
}

// Limits that let the settings fit in a handshake.
const (
	maxSettings     = 8
	maxSettingBytes = 384
	maxSamples      = 1 << 40
)

var (
	hashPattern  = regexp.MustCompile(`^[0-9a-f]{32}$`)
	halfPattern  = regexp.MustCompile(`^[0-9a-f]{16}$`)
	keyPattern   = regexp.MustCompile(`^\w+$`)
	valuePattern = regexp.MustCompile(`^[!-~]+$`)
)

// Validate returns an error if id is malformed or contradicts the declared tensors.
func (id Identity) Validate(declared []Spec) error {
	if n := len(id.Undeclared(declared)); n > 0 && n+len(declared) > MaxTensors {
		return fmt.Errorf("%d tensors with the base: at most %d; hash several as one", n+len(declared), MaxTensors)
	}
	at, seen := Positions(declared), map[string]bool{}
	for _, t := range id.Base {
		if err := (Spec{Name: t.Name, Shape: t.Shape, Type: F32}).check(); err != nil {
			return fmt.Errorf("base: %w", err)
		}
		if i, ok := at[t.Name]; seen[t.Name] || ok && declared[i].Policy != Frozen {
			return fmt.Errorf("base: tensor %q is listed twice, or declared with a policy other than frozen", t.Name)
		}
		if !hashPattern.MatchString(t.Hash) {
			return fmt.Errorf("base: tensor %q has the hash %.40q: use 32 lower-case hexadecimal digits", t.Name, t.Hash)
		}
		seen[t.Name] = true
	}
	if id.HalfHash != "" && !halfPattern.MatchString(id.HalfHash) {
		return fmt.Errorf("half_hash is %.40q: use 16 lower-case hexadecimal digits", id.HalfHash)
	}
	if id.PackedHash != "" && !hashPattern.MatchString(id.PackedHash) {
		return fmt.Errorf("packed_hash is %.40q: use 32 lower-case hexadecimal digits", id.PackedHash)
	}
	if id.Samples > maxSamples {
		return fmt.Errorf("%d samples: at most %d", id.Samples, uint64(maxSamples))
	}
	size := 0
	for key, value := range id.Settings {
		if !keyPattern.MatchString(key) || !valuePattern.MatchString(value) {
			return fmt.Errorf("setting %.40q is %.40q: use a word as the key, and ASCII without spaces", key, value)
		}
		size += len(key) + len(value)
	}
	if len(id.Settings) > maxSettings || size > maxSettingBytes {
		return fmt.Errorf("%d settings of %d bytes: at most %d of %d", len(id.Settings), size, maxSettings, maxSettingBytes)
	}
	return nil
}

// Undeclared returns the tensors of the base that are not among the declared ones.
func (id Identity) Undeclared(declared []Spec) []Hashed {
	at := Positions(declared)
	return slices.DeleteFunc(slices.Clone(id.Base), func(t Hashed) bool {
		_, ok := at[t.Name]
		return ok
	})
}

// Positions maps the names of tensors to their indices.
func Positions(specs []Spec) map[string]int {
	at := make(map[string]int, len(specs))
	for i, s := range specs {
		at[s.Name] = i
	}
	return at
}
