package settings

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// unit is a suffix and its multiplier.
type unit struct {
	suffix     string
	multiplier float64
}

// errUnit and errForm let types with several notations give a better hint.
var (
	errUnit = errors.New("has no unit")
	errForm = errors.New("is not a length of time")
)

// quantity parses a number followed by one of units; 0 needs none. Hints use the first unit. With errUnit it also
// returns the bare number.
func quantity(text string, units []unit) (float64, error) {
	number := strings.TrimRight(text, letters)
	suffix := strings.TrimSpace(text[len(number):])
	x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || math.IsInf(x, 0) || math.IsNaN(x) {
		return 0, fmt.Errorf("%q is not a number with a unit; write it as in %s", text, example(units))
	}
	if x < 0 {
		return 0, fmt.Errorf("%s is negative; write 0 or more", text)
	}
	if suffix == "" {
		if x == 0 {
			return 0, nil
		}
		return x, fmt.Errorf("%s %w; write %s%s", text, errUnit, text, units[0].suffix)
	}
	for _, u := range units {
		if u.suffix == suffix {
			return x * u.multiplier, nil
		}
	}
	for _, u := range units {
		if strings.EqualFold(u.suffix, suffix) {
			return 0, fmt.Errorf("%s: unknown unit %q; write %s%s", text, suffix, number, u.suffix)
		}
	}
	return 0, fmt.Errorf("%s: unknown unit %q; use %s", text, suffix, suffixes(units))
}

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ%/µ"

func example(units []unit) string { return "40" + units[0].suffix }

func suffixes(units []unit) string {
	names := make([]string, len(units))
	for i, u := range units {
		names[i] = u.suffix
	}
	return strings.Join(names, ", ")
}

// shortest formats x in the largest unit that does not exceed it. units must be ascending.
func shortest(x float64, units []unit) string {
	best := units[0]
	for _, u := range units {
		if x >= u.multiplier {
			best = u
		}
	}
	return decimal(x/best.multiplier) + best.suffix
}

func decimal(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

var sizes = []unit{
	{"MB", 1e6},
	{"B", 1},
	{"kB", 1e3},
	{"KB", 1e3},
	{"GB", 1e9},
	{"TB", 1e12},
	{"KiB", 1 << 10},
	{"MiB", 1 << 20},
	{"GiB", 1 << 30},
}

// Bytes is an amount of memory or storage, written as 256MB or 64KiB.
type Bytes int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), sizes)
	if err == nil && x >= math.MaxInt64 {
		err = fmt.Errorf("%s is too large", text)
	}
	if err == nil {
		*b = Bytes(math.Round(x))
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (b Bytes) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// String formats the value with its unit.
func (b Bytes) String() string {
	if b > 0 && b%1024 == 0 && b%1000 != 0 {
		return shortest(float64(b), []unit{{"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}})
	}
	return shortest(float64(b), []unit{{"B", 1}, {"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12}})
}

// Form returns a regular expression and an example for the JSON schema.
func (Bytes) Form() (pattern, example string) {
	return `^(0|[0-9]+(\.[0-9]+)?(B|[kKMGT]B|[KMG]iB))$`, "256MB"
}

var rates = []unit{
	{"Mbit", 1e6 / 8},
	{"bit", 1.0 / 8},
	{"kbit", 1e3 / 8},
	{"Gbit", 1e9 / 8},
	{"B/s", 1},
	{"kB/s", 1e3},
	{"KB/s", 1e3},
	{"MB/s", 1e6},
	{"GB/s", 1e9},
	{"bit/s", 1.0 / 8},
	{"kbit/s", 1e3 / 8},
	{"Mbit/s", 1e6 / 8},
	{"Gbit/s", 1e9 / 8},
}

// Rate is a bandwidth in bytes per second, written as 50Mbit or 50MB/s. 0 means no limit.
type Rate float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rate) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), rates)
	if err == nil {
		*r = Rate(x)
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// String formats the value with its unit.
func (r Rate) String() string {
	if r == 0 {
		return "0"
	}
	return shortest(float64(r), []unit{{"bit", 1.0 / 8}, {"kbit", 1e3 / 8}, {"Mbit", 1e6 / 8}, {"Gbit", 1e9 / 8}})
}

// Form returns a regular expression and an example for the JSON schema.
func (Rate) Form() (pattern, example string) {
	return `^(0|[0-9]+(\.[0-9]+)?([kMG]?bit(/s)?|[kKMG]?B/s))$`, "50Mbit"
}

var factors = []unit{{"x", 1}}

// Factor is a multiplier, written as 10x.
type Factor float64

// UnmarshalText parses a factor. It rejects a bare number, which could be mistaken for a duration.
func (f *Factor) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), factors)
	if err == nil {
		*f = Factor(x)
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (f Factor) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// String formats the value with its unit.
func (f Factor) String() string { return decimal(float64(f)) + "x" }

// Form returns a regular expression and an example for the JSON schema.
func (Factor) Form() (pattern, example string) { return `^(0|[0-9]+(\.[0-9]+)?x)$`, "10x" }

var percents = []unit{{"%", 1}}

// Percent is a fraction, written as 10% and stored as 0.1.
type Percent float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Percent) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), percents)
	if errors.Is(err, errUnit) && x <= 1 {
		return fmt.Errorf("%s %w; write %s", text, errUnit, Percent(x))
	}
	if err == nil {
		*p = Percent(x / 100)
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (p Percent) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// String formats the value with its unit.
func (p Percent) String() string { return strconv.FormatFloat(100*float64(p), 'g', 12, 64) + "%" }

// Form returns a regular expression and an example for the JSON schema.
func (Percent) Form() (pattern, example string) { return `^(0|[0-9]+(\.[0-9]+)?%)$`, "10%" }
