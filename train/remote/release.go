package remote

import (
	"fmt"
	"strings"

	"github.com/starling-ml/starling/internal/build"
)

// mismatch returns a warning if an attach message is from the Python package of another release. Other clients have no
// release of Starling, and only their protocol version matters.
func mismatch(attach *Message) string {
	if !strings.HasPrefix(attach.Software, "starling-python") || attach.Release == build.Version {
		return ""
	}
	theirs, first := fmt.Sprintf("%.32q", attach.Release), ""
	if attach.Release == "" {
		theirs, first = "0.2.0 or older", "pip uninstall starling-ml, then "
	}
	return fmt.Sprintf("the script's package has version %s and this agent %s, so some features are missing: in the "+
		"script's environment, run %spip install --upgrade %s, and use the starling that it installs",
		strings.Trim(theirs, `"`), build.Version, first, build.Requirement)
}
