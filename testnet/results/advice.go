package results

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
)

// writeAdvice suggests settings based on the results.
func (s *Summary) writeAdvice(w io.Writer) error {
	_, err := io.WriteString(w, s.sharingAdvice()+s.suspectAdvice()+s.scalingAdvice()+s.scriptAdvice())
	return err
}

// suspectAdvice reports the runs in which peers suspected their neighbours.
func (s *Summary) suspectAdvice() string {
	var labels []string
	most, fragments := 0, false
	for i := range s.Runs {
		r := &s.Runs[i]
		most, fragments = max(most, r.Suspects), fragments || r.Suspects > 0 && r.Fragments
		if r.Suspects > 0 && !slices.Contains(labels, r.label()) {
			labels = append(labels, r.label())
		}
	}
	if most == 0 {
		return ""
	}
	return fmt.Sprintf("\nsuspect  some peers sent estimates too far away for training to explain, in\n           %s\n"+
		"         %s\n", strings.Join(labels, "\n           "), consensus.RobustAdvice(most, fragments))
}

// scalingAdvice applies when the number of peers is swept and the learning rate is neither swept nor tuned.
func (s *Summary) scalingAdvice() string {
	_, swept := s.columns()
	if s.ranScripts() || !slices.Contains(swept, "peers.count") ||
		slices.Contains(slices.Concat(swept, s.tuned()), "train.lr") {
		return ""
	}
	fewest, most := s.Runs[0].Peers, 0
	for i := range s.Runs {
		fewest, most = min(fewest, s.Runs[i].Peers), max(most, s.Runs[i].Peers)
	}
	if most < 2*fewest {
		return ""
	}
	return "\nadvice   " + consensus.ScalingAdvice(fewest, most) + " (train.lr)\n"
}
