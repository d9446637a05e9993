package wire

import (
	"strings"
	"testing"
)

func withBase(name, hash, habits string) Hello {
	return Hello{Name: name, Habits: "lineage=1 " + habits, Signature: Signature{
		{Name: "lora", Shape: []int{2}}, {Name: "base", Shape: []int{4}, DType: Frozen + hash},
	}}
}

func TestAFloat16CopyOfABaseIsAdmitted(t *testing.T) {
	half := withBase("t4", "twice", HalfHash("a", true))
	longer := withBase("pc", "once", HalfHash("a", false))
	longer.Signature[1].Shape = []int{5}
	for _, c := range []struct {
		name         string
		mine, theirs Hello
		want         string
	}{
		{"copy", withBase("pc", "once", HalfHash("a", false)), half, ""},
		{"other base", withBase("pc", "other", HalfHash("b", false)), half, "t4 is in float16, and is not a copy"},
		{"older peer", withBase("pc", "once", ""), half, "upgrade starling"},
		{"other shape", longer, half, "model id"},
		{"both in float16", withBase("pc", "other", HalfHash("a", true)), half, "is frozen and not the same"},
		{
			"neither in float16", withBase("pc", "once", HalfHash("a", false)), withBase("b", "other", HalfHash("a", false)),
			"is frozen and not the same",
		},
	} {
		here, there := Compare(c.mine, c.theirs), Compare(c.theirs, c.mine)
		if (here == nil) != (c.want == "") || (there == nil) != (c.want == "") ||
			here != nil && !strings.Contains(here.Text, c.want) {
			t.Errorf("%s: got %v and %v, want %q", c.name, here, there, c.want)
		}
	}
	if differs := Differences(HalfHash("a", false), HalfHash("b", false)); differs != "" {
		t.Errorf("got a warning about %s", differs)
	}
}
