// Package elide shortens names for the labels of drawings.
package elide

import "slices"

const ellipsis = "…"

// Middle keeps n letters from both ends of a longer text, and puts an ellipsis between them.
func Middle(letters []rune, n int) string {
	return string(letters[:n/3]) + ellipsis + string(letters[len(letters)-(n-n/3):])
}

// Names returns a label of at most width letters for each name. It omits the middle of long names, unless keeping
// another part gives more distinct labels. The width must be at least 3.
func Names(names []string, width int) []string {
	longest := 0
	for _, name := range names {
		longest = max(longest, len([]rune(name)))
	}
	best := shorten(names, width, func(letters []rune) string { return Middle(letters, width-1) })
	for start := 0; start < longest && distinct(best) < len(names); start++ {
		labels := shorten(names, width, func(letters []rune) string { return window(letters, start, width) })
		if distinct(labels) > distinct(best) {
			best = labels
		}
	}
	return best
}

// shorten applies cut to the names that are longer than width.
func shorten(names []string, width int, cut func([]rune) string) []string {
	labels := slices.Clone(names)
	for i, name := range names {
		if letters := []rune(name); len(letters) > width {
			labels[i] = cut(letters)
		}
	}
	return labels
}

// window keeps consecutive letters from start on, or the last ones if too few follow.
func window(letters []rune, start, width int) string {
	switch last := len(letters) - (width - 1); {
	case start == 0:
		return string(letters[:width-1]) + ellipsis
	case start >= last:
		return ellipsis + string(letters[last:])
	default:
		return ellipsis + string(letters[start:start+width-2]) + ellipsis
	}
}

func distinct(labels []string) int { return len(slices.Compact(slices.Sorted(slices.Values(labels)))) }
