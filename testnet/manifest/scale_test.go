package manifest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
)

// repeated returns n copies of line, each with its number in place of #.
func repeated(n int, line string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString(strings.ReplaceAll(line, "#", fmt.Sprint(i)))
	}
	return text.String()
}

// BenchmarkCheckScales reports how many times longer checking and showing take for a manifest that is four times as
// long: about 4 for linear time, and 16 for quadratic time.
func BenchmarkCheckScales(b *testing.B) {
	const (
		head   = "version: 1\nname: t\ntrain: {stop: {time: 1s}}\npeers:\n  count: 4\n"
		groups = "  - {name: g#, select: 1, compute: {step: 2x}}\n"
		sweep  = "  - 0.#1\n"
	)
	// Each shape alternates between a text that appears once and a line that is repeated.
	for name, parts := range map[string][]string{
		"groups":       {"  groups:\n", groups},
		"wrong groups": {"  groups:\n", "  - {name: g#, select: x, link: {up: 3}}\n"},
		"schedule":     {"schedule:\n", "- {at: 1s, do: kill, peers: 1}\n"},
		"sweep":        {"sweep:\n  train.lr:\n", sweep},
		"sweep groups": {"  groups:\n", groups, "sweep:\n  train.lr:\n", sweep},
		"sweep keys":   {"sweep:\n", "  train.k#: [1]\n"},
		"cases": {
			"cases:\n", "- {name: c#}\n", "expect:\n", "- {metric: loss, at_most: 1, when: case = c#}\n",
		},
		"wrong keys": {"", "k#: 1\nempty#:\n"},
		"one line":   {"schedule: [", "x#, y#, ", "]", ""},
		"aliases":    {"", "a#: &a# [*a0, *a0]\n"},
	} {
		b.Run(name, func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, n := range []int{750, 3000} {
					text := head
					for j := 0; j < len(parts); j += 2 {
						text += parts[j] + repeated(n, parts[j+1])
					}
					start := time.Now()
					l, err := manifest.Load(settings.Sources{Files: []settings.File{{Text: []byte(text)}}})
					if l.Document.Values(); err != nil && strings.Contains(err.Error(), "larger than") {
						b.Fatal(err)
					}
					took[i] += time.Since(start)
				}
			}
			b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
		})
	}
}
