package wire

import (
	"slices"
	"strconv"
	"strings"
)

// RecipeWeighted stands for recipe weighted in Hello.Recipe, like RecipeTrickle.
const RecipeWeighted = "weighted" + weightsAdvice

// weightsAdvice differs from upgradeAdvice, which release 0.2.0 removes before it prints a value.
const weightsAdvice = "[upgrade-starling-on-this-machine]"

const (
	balanceKey = "balance="
	// samplesKey has no equals sign, so that different values cause no warning.
	samplesKey = "n:"
	// maxSamples keeps sums of squares exact enough, and the word short.
	maxSamples = 1 << 40
)

// Balance returns the word in Hello.Recipe of a peer that is weighed by its samples, or like any other peer.
func Balance(what string) string { return balanceKey + what + weightsAdvice }

// Samples returns the word in Hello.Habits with the weight of a peer.
func Samples(n uint64) string { return samplesKey + strconv.FormatUint(min(n, maxSamples), 36) }

// SamplesOf returns the weight in the habits of a hello, or 0.
func SamplesOf(habits string) uint64 {
	n, err := strconv.ParseUint(valueOf(habits, samplesKey), 36, 64)
	if err != nil {
		return 0
	}
	return min(n, maxSamples)
}

// valueOf returns the rest of the first word that has a prefix, or "".
func valueOf(words, prefix string) string {
	for word := range strings.FieldsSeq(words) {
		if value, ok := strings.CutPrefix(word, prefix); ok {
			return strings.TrimSuffix(value, weightsAdvice)
		}
	}
	return ""
}

func compareBalance(mine, theirs Hello) *Refuse {
	here, there := valueOf(mine.Recipe, balanceKey), valueOf(theirs.Recipe, balanceKey)
	if here == there || mine.Recipe == "" || theirs.Recipe == "" {
		return nil
	}
	weighs := func(what string) string {
		if what == "" {
			return "weighs no samples"
		}
		return "counts all " + what + " equally"
	}
	return NewRefuse(CodeRecipe, "%s (version %s) %s, and this agent %s: give both the same train.balance and "+
		"train.recipe, let both scripts or neither declare samples, and upgrade an older agent",
		theirs.Name, theirs.Software, weighs(there), weighs(here))
}

// compareSchema refuses a peer that encodes the rows of a table in another way.
func compareSchema(mine, theirs Hello) *Refuse {
	if valueOf(mine.Recipe, "data=") != "csv" || valueOf(theirs.Recipe, "data=") != "csv" {
		return nil
	}
	words := slices.DeleteFunc(strings.Fields(mine.Recipe+" "+mine.Habits), func(word string) bool {
		key, _, _ := strings.Cut(word, "=")
		return !slices.Contains([]string{"columns", "classes", "categories", "train.task.scale"}, key)
	})
	differs := Differences(strings.Join(words, " "), theirs.Recipe+" "+theirs.Habits)
	if differs == "" {
		return nil
	}
	return NewRefuse(CodeModel, "%s has another schema: restart one of the two with --fresh, so that it adopts the "+
		"other's, after upgrading an older agent; or give both the same train.task.columns, classes and scale_by. "+
		"It has %s", theirs.Name, differs)
}
