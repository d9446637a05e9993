package settings

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// unit is one way to write a quantity: a suffix and what it is worth.
type unit struct {
	suffix string
	worth  float64
}

// errUnit and errForm are in errors about quantities, so that a type with several forms can tell more.
var (
	errUnit = errors.New("has no unit")
	errForm = errors.New("is not a length of time")
)

// quantity parses a number with one of the units; hints show the first. "0" needs none. With errUnit the
// bare number is returned.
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
			return x * u.worth, nil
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

// shortest prints x in the largest of the units, which are given from small to large, that leaves at
// least 1 before the point.
func shortest(x float64, units []unit) string {
	best := units[0]
	for _, u := range units {
		if x >= u.worth {
			best = u
		}
	}
	return decimal(x/best.worth) + best.suffix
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

// UnmarshalText reads an amount.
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

// MarshalText writes what UnmarshalText reads.
func (b Bytes) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// String is the amount as it is written.
func (b Bytes) String() string {
	if b > 0 && b%1024 == 0 && b%1000 != 0 {
		return shortest(float64(b), []unit{{"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}})
	}
	return shortest(float64(b), []unit{{"B", 1}, {"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12}})
}

// Form is the pattern of the text and an example.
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

// Rate is a speed of transfer in bytes per second, written as 50Mbit or 50MB/s; 0 is no limit.
type Rate float64

// UnmarshalText reads a rate.
func (r *Rate) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), rates)
	if err == nil {
		*r = Rate(x)
	}
	return err
}

// MarshalText writes what UnmarshalText reads.
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// String is the rate as it is written.
func (r Rate) String() string {
	if r == 0 {
		return "0"
	}
	return shortest(float64(r), []unit{{"bit", 1.0 / 8}, {"kbit", 1e3 / 8}, {"Mbit", 1e6 / 8}, {"Gbit", 1e9 / 8}})
}

// Form is the pattern of the text and an example.
func (Rate) Form() (pattern, example string) {
	return `^(0|[0-9]+(\.[0-9]+)?([kMG]?bit(/s)?|[kKMG]?B/s))$`, "50Mbit"
}

var factors = []unit{{"x", 1}}

// Factor multiplies something that its key names; it is written as 10x.
type Factor float64

// UnmarshalText reads a factor; a bare number is refused, so that nobody takes it for a time.
func (f *Factor) UnmarshalText(text []byte) error {
	x, err := quantity(string(text), factors)
	if err == nil {
		*f = Factor(x)
	}
	return err
}

// MarshalText writes what UnmarshalText reads.
func (f Factor) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// String is the factor as it is written.
func (f Factor) String() string { return decimal(float64(f)) + "x" }

// Form is the pattern of the text and an example.
func (Factor) Form() (pattern, example string) { return `^(0|[0-9]+(\.[0-9]+)?x)$`, "10x" }

var percents = []unit{{"%", 1}}

// Percent is a share, written as 10% and held as 0.1.
type Percent float64

// UnmarshalText reads a share.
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

// MarshalText writes what UnmarshalText reads.
func (p Percent) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// String is the share as it is written.
func (p Percent) String() string { return strconv.FormatFloat(100*float64(p), 'g', 12, 64) + "%" }

// Form is the pattern of the text and an example.
func (Percent) Form() (pattern, example string) { return `^(0|[0-9]+(\.[0-9]+)?%)$`, "10%" }
