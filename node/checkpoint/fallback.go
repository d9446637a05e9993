package checkpoint

import (
	"fmt"
	"strings"
)

// fallback returns a warning that l is used because newer checkpoints were skipped, or "" if none was.
func (l *Loaded) fallback(skipped []Skipped) string {
	if len(skipped) == 0 {
		return ""
	}
	return fmt.Sprintf("%s; using the older %s, from step %d", joinSkipped(skipped, "; "), l.Name, l.Manifest.Steps)
}

func joinSkipped(skipped []Skipped, separator string) string {
	var reasons []string
	for _, s := range skipped {
		reasons = append(reasons, s.String())
	}
	return strings.Join(reasons, separator)
}

// Fallback returns the Loaded.Fallback of the checkpoint that IndexModel has found, or "".
func (x *Index) Fallback() string {
	if len(x.files) == 0 || x.files[0].origin == nil {
		return ""
	}
	return x.files[0].origin.Fallback
}

// Fallback returns the Loaded.Fallback of the checkpoint that OpenExport has found, or "".
func (e *Export) Fallback() string { return e.index.Fallback() }
