package wire

import (
	"strings"
	"testing"
)

func TestSamplesInAHello(t *testing.T) {
	t.Parallel()
	for habits, want := range map[string]uint64{
		"train.lr=0.1 " + Samples(2000) + " lineage=1": 2000,
		Samples(1 << 60):   maxSamples,
		"n:zzzzzzzzzzzz":   maxSamples,
		"n:zzzzzzzzzzzzzz": 0,
		"n:-1":             0,
		"train.lr=0.1":     0,
	} {
		if got := SamplesOf(habits); got != want {
			t.Errorf("SamplesOf(%q) = %d, want %d", habits, got, want)
		}
	}
	if differs := Differences(Samples(40), Samples(10000)); differs != "" {
		t.Errorf("different samples cause the warning %q", differs)
	}
}

func TestSitesRefuseAnotherSchemaOrBalance(t *testing.T) {
	t.Parallel()
	const table, scale = "recipe=auto data=csv label=y columns=a,b classes=x,z", "train.task.scale=standard(01)"
	weighted := strings.Replace(table, "auto", RecipeWeighted, 1) + " " + Balance("samples")
	for _, c := range []struct{ mine, theirs, habits, want string }{
		{table, table, scale, ""},
		{weighted, weighted, scale + " " + Samples(5), ""},
		{table, table, "train.task.scale=standard(02)", "It has train.task.scale standard(02) (here standard(01))"},
		{table, table, "train.task.scale=none", "restart one of the two with --fresh"},
		{table, strings.Replace(table, "x,z", "z,x", 1), scale, "It has classes z,x (here x,z)"},
		{table + " categories=(01)", table + " categories=(02)", scale, "It has categories (02) (here (01))"},
		{weighted, table, scale, "b (version 0.2.0) weighs no samples, and this agent counts all samples equally"},
		{weighted, strings.Replace(weighted, "=samples", "=peers", 1), scale, "counts all peers equally, and this"},
		{"recipe=auto data=digits", "recipe=auto data=digits", "train.task.scale=none", ""},
	} {
		mine := Hello{Name: "a", Recipe: c.mine, Habits: scale}
		theirs := Hello{Name: "b", Software: "0.2.0", Recipe: c.theirs, Habits: c.habits}
		here, there := Compare(mine, theirs), Compare(theirs, mine)
		switch {
		case c.want == "" && (here != nil || there != nil):
			t.Errorf("%s and %s %s: refused with %v and %v", c.mine, c.theirs, c.habits, here, there)
		case c.want == "":
		case here == nil || there == nil || here.Code != there.Code || !strings.Contains(here.Text, c.want):
			t.Errorf("%s and %s %s: got %v and %v, want %q", c.mine, c.theirs, c.habits, here, there, c.want)
		}
	}
}

// A released agent prints the recipe of a hello, but 0.2.0 removes the advice that it knows.
func TestTheWeightedRecipeAsksForAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, word := range []string{RecipeWeighted, Balance("samples")} {
		if !strings.Contains(word, "upgrade-starling") || strings.Contains(word, upgradeAdvice) {
			t.Errorf("the word in the hello is %q", word)
		}
	}
}
