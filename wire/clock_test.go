package wire

import (
	"strings"
	"testing"
)

func TestOnlyAnOlderAgentWithAClockMustUpgrade(t *testing.T) {
	current := Hello{Name: "new", Habits: KeepsClock + " " + CarriesPosition}
	for habits, refused := range map[string]bool{
		KeepsClock: true, current.Habits: false, "train.goal=better": false, "": false,
	} {
		other := Hello{Name: "old", Habits: habits}
		for _, refusal := range []*Refuse{Compare(current, other), Compare(other, current)} {
			advised := refusal != nil && strings.Contains(refusal.Text, "upgrade starling on old")
			if (refusal != nil) != refused || advised != refused {
				t.Errorf("habits %q: %v", habits, refusal)
			}
		}
	}
}
