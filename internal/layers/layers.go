// Package layers describes a peer that keeps only some frozen layers on its device, and reads the others in each pass.
// Its script reports that as figures; see docs/reference/LAYERS.md.
package layers

import (
	"slices"
	"strings"
)

// The names of the figures.
const (
	totalName    = "memory/layers"
	residentName = "memory/resident_layers"
	peakName     = "memory/peak_bytes"
	readingName  = "memory/reading_ratio"
)

// IsFigure reports whether a figure of a script is one of these.
func IsFigure(name string) bool {
	return slices.Contains([]string{totalName, residentName, peakName, readingName}, name)
}

// Figures has their values. It is zero for a peer that has no limit and keeps its whole model.
type Figures struct {
	Total, Resident int
	Peak            int64   // bytes on its device
	Reading         float64 // the share of its time in which it has read layers, also while it computed
}

// From selects them among all figures.
func From[Number ~float64](values map[string]Number) Figures {
	return Figures{
		Total: int(values[totalName]), Resident: int(values[residentName]),
		Peak: int64(values[peakName]), Reading: float64(values[readingName]),
	}
}

// WillKeepFewer reports whether the standard error of a failed script has the line that the Python package prints when
// it has lowered the limit for the next start.
func WillKeepFewer(stderr string) bool {
	return strings.Contains(stderr, "ran out of memory, so the next start of this command keeps fewer layers")
}
