package wire

import "testing"

func TestABaseWithOtherScalesIsAdmitted(t *testing.T) {
	mine := withBase("l4", "own scales", PackedHash("a"))
	longer := withBase("t4", "other scales", PackedHash("a"))
	longer.Signature[1].Shape = []int{5}
	for name, c := range map[string]struct {
		theirs   Hello
		admitted bool
	}{
		"other scales":        {withBase("t4", "other scales", PackedHash("a")), true},
		"other packed values": {withBase("t4", "other scales", PackedHash("b")), false},
		"other shape":         {longer, false},
		"older equal peer":    {withBase("l4", "own scales", ""), true},
		"older other peer":    {withBase("t4", "other scales", ""), false},
	} {
		if here, there := Compare(mine, c.theirs), Compare(c.theirs, mine); (here == nil) != c.admitted ||
			(there == nil) != c.admitted {
			t.Errorf("%s: got %v and %v", name, here, there)
		}
	}
}
