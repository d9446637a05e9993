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

	// These are of a peer that pools its memory; see docs/reference/POOLING.md. The dashboard knows further ones.
	poolPrefix  = "pool/"
	firstName   = poolPrefix + "first_layer"
	stageName   = poolPrefix + "layers"
	servingName = poolPrefix + "serving_ratio"
	callsName   = poolPrefix + "calls"
	backupsName = poolPrefix + "backups"
)

var names = []string{
	totalName, residentName, peakName, readingName, firstName, stageName, servingName, callsName, backupsName,
	poolPrefix + "computing_ratio", poolPrefix + "asking_ratio",
}

// IsFigure reports whether a figure of a script is one of these.
func IsFigure(name string) bool { return slices.Contains(names, name) }

// Figures has their values. It is zero for a peer that has no limit and keeps its whole model.
type Figures struct {
	Total, Resident int
	Peak            int64   // bytes on its device
	Reading         float64 // the share of its time in which it has read layers, also while it computed

	Stage          Stage
	Serving        float64 // the share of its time in which it has computed for neighbours
	Calls, Backups int     // its calls of their stages, and those of them that it has had to compute itself
}

// Stage is the range of layers that a peer computes for its neighbours.
type Stage struct{ First, Count int }

// From selects them among all figures.
func From[Number ~float64](values map[string]Number) Figures {
	return Figures{
		Total: int(values[totalName]), Resident: int(values[residentName]),
		Peak: int64(values[peakName]), Reading: float64(values[readingName]),
		Stage: Stage{int(values[firstName]), int(values[stageName])}, Serving: float64(values[servingName]),
		Calls: int(values[callsName]), Backups: int(values[backupsName]),
	}
}

// WillKeepFewer reports whether the standard error of a failed script has the line that the Python package prints when
// it has lowered the limit for the next start.
func WillKeepFewer(stderr string) bool {
	return strings.Contains(stderr, "ran out of memory, so the next start of this command keeps fewer layers")
}
