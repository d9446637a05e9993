package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
)

// Duration is a length of time, written as 40ms, 1.5s or 1m30s. It is never negative.
type Duration time.Duration

var beforeUnit = regexp.MustCompile(`(\d)\pZ(\pL)`)

// UnmarshalText reads a duration; a number without a unit is refused, except for 0.
func (d *Duration) UnmarshalText(text []byte) error {
	word := strings.TrimSpace(string(text))
	parsed, err := time.ParseDuration(beforeUnit.ReplaceAllString(word, "$1$2"))
	if _, bare := strconv.ParseFloat(word, 64); bare == nil && err != nil {
		return fmt.Errorf("%s %w; write %sms or %ss", word, errUnit, word, word)
	}
	if err != nil {
		return fmt.Errorf("%q %w; write it as in 40ms, 1.5s or 1m30s", word, errForm)
	}
	if parsed < 0 {
		return fmt.Errorf("%s is negative; write 0s or more", word)
	}
	*d = Duration(parsed)
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// String formats the duration without trailing zero units: 1m, not 1m0s.
func (d Duration) String() string {
	text := time.Duration(d).String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Std converts d to a time.Duration.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// Core converts d to a consensus.Duration.
func (d Duration) Core() consensus.Duration { return consensus.Duration(d) }

// Form returns a regular expression and an example for the JSON schema.
func (Duration) Form() (pattern, example string) {
	return `^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))+)$`, "40ms"
}

// Span is either an absolute duration (40ms) or a multiple of a reference duration (10x, 15%). At most one field is
// set.
type Span struct {
	Factor   float64
	Duration Duration
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Span) UnmarshalText(text []byte) error {
	word := string(text)
	var parsed Span
	var err error
	switch {
	case strings.HasSuffix(word, "x"):
		err = (*Factor)(&parsed.Factor).UnmarshalText(text)
	case strings.HasSuffix(word, "%"):
		err = (*Percent)(&parsed.Factor).UnmarshalText(text)
	default:
		err = parsed.Duration.UnmarshalText(text)
	}
	if errors.Is(err, errUnit) {
		return fmt.Errorf("%s %w; write %sms, %sx or %s%%", word, errUnit, word, word, word)
	}
	if errors.Is(err, errForm) {
		return fmt.Errorf("%q %w; write it as in 40ms, 10x or 15%%", word, errForm)
	}
	if err == nil {
		*s = parsed
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (s Span) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// String formats the span, with factors below 1 as percentages.
func (s Span) String() string {
	switch {
	case s.Factor >= 1:
		return Factor(s.Factor).String()
	case s.Factor > 0:
		return Percent(s.Factor).String()
	default:
		return s.Duration.String()
	}
}

// IsZero reports whether the span is unset.
func (s Span) IsZero() bool { return s == Span{} }

// Form returns a regular expression and an example for the JSON schema.
func (Span) Form() (pattern, example string) {
	return `^(0|[0-9]+(\.[0-9]+)?[x%]|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))+)$`, "10x"
}
