package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Compare checks whether two peers can train together. It returns nil if they can, and otherwise a refusal whose text
// names the difference and the next step from the view of mine. Both ends compute the same code.
func Compare(mine, theirs Hello) *Refuse {
	for _, check := range []func(mine, theirs Hello) *Refuse{
		compareProtocol, compareRun, compareModelSettings, compareSchema, compareModel, compareInitial, compareBalance,
		compareRecipe, compareClock,
	} {
		if refuse := check(mine, theirs); refuse != nil {
			return refuse
		}
	}
	return nil
}

func compareProtocol(mine, theirs Hello) *Refuse {
	here, there := mine.version(), theirs.version()
	if here == there {
		return nil
	}
	advice := fmt.Sprintf("upgrade this agent (%s -> %s)", mine.Software, theirs.Software)
	if here > there {
		advice = fmt.Sprintf("upgrade %s (%s -> %s)", theirs.Name, theirs.Software, mine.Software)
	}
	return NewRefuse(CodeProtocol, "%s speaks protocol %d, I speak %d: %s", theirs.Name, there, here, advice)
}

func compareRun(mine, theirs Hello) *Refuse {
	if mine.RunName == theirs.RunName {
		return nil
	}
	return NewRefuse(CodeRun, "%s trains run %s and I train %s: give both the same run name, or remove its address",
		theirs.Name, theirs.RunName, mine.RunName)
}

// ModelSetting prefixes the keys in Hello.Habits that must be equal if both peers have them, such as class labels or
// the scale of a LoRA adapter. Hello.Recipe cannot hold them, because peers that lack them would be refused.
const ModelSetting = "model."

func compareModelSettings(mine, theirs Hello) *Refuse {
	words := slices.DeleteFunc(strings.Fields(mine.Habits), func(w string) bool {
		return !strings.HasPrefix(w, ModelSetting)
	})
	differs := Differences(strings.Join(words, " "), theirs.Habits)
	if differs == "" {
		return nil
	}
	advice := "the parameters would mean different things, so give both the same, in the same order"
	if strings.HasPrefix(differs, ModelSetting+"lora_") {
		advice = "give the adapters of both the same rank, alpha and target modules"
	}
	return NewRefuse(CodeModel, "%s has %s: %s", theirs.Name, differs, advice)
}

func compareModel(mine, theirs Hello) *Refuse {
	here, there := mine.Signature.Hash(), theirs.Signature.Hash()
	if here == there || differInScales(mine, theirs) {
		return nil
	}
	if refuse := compareWithheld(mine, theirs); refuse != nil {
		return refuse
	}
	if refuse, applies := compareRounded(mine, theirs); applies {
		return refuse
	}
	cause := "" // different classes or columns also change the model
	if differs := Differences(mine.Recipe, theirs.Recipe); differs != "" {
		cause = ", which has " + differs
	}
	return NewRefuse(CodeModel, "model id %s differs from %s of %s%s: %s",
		here.Short(), there.Short(), theirs.Name, cause, Diff(mine.Signature, theirs.Signature))
}

// compareWithheld explains two signatures that differ only because one peer averages buffers that the other does not.
func compareWithheld(mine, theirs Hello) *Refuse {
	mine.Name = "this peer"
	newer, older := mine, theirs
	if theirs.Signature.withholds() {
		newer, older = theirs, mine
	}
	if !newer.Signature.withholds() || older.Signature.withholds() {
		return nil
	}
	rest, example := newer.Signature[1:], ""
	for _, t := range older.Signature {
		if len(rest) > 0 && rest[0].equal(t) {
			rest = rest[1:]
		} else if example == "" {
			example = fmt.Sprintf(" such as %q", t.Name)
		}
	}
	if len(rest) > 0 {
		return nil
	}
	return NewRefuse(CodeModel, "%s averages buffers%s and %s does not: upgrade starling and its Python package "+
		"on %[1]s; if it resumes a run of an older version, give those buffers the policy average on %[3]s",
		older.Name, example, newer.Name)
}

func compareInitial(mine, theirs Hello) *Refuse {
	if mine.Initial == theirs.Initial || mine.Initial == (Hash{}) || theirs.Initial == (Hash{}) {
		return nil
	}
	return NewRefuse(CodeInitial, "initial parameters %s differ from %s of %s: give both the same seed",
		mine.Initial.Short(), theirs.Initial.Short(), theirs.Name)
}

// RecipeTrickle stands for recipe trickle in Hello.Recipe. An agent that lacks the recipe prints the value verbatim
// when it refuses the hello, so the value includes the advice.
const RecipeTrickle = "trickle" + upgradeAdvice

// GraphAuto does the same for the graph auto.
const GraphAuto = "auto" + upgradeAdvice

const upgradeAdvice = "[upgrade-starling-on-this-machine-to-use-it]"

func hasRecipe(h Hello, name string) bool {
	return slices.Contains(strings.Fields(h.Recipe), "recipe="+name)
}

func compareRecipe(mine, theirs Hello) *Refuse {
	if mine.Recipe == theirs.Recipe || mine.Recipe == "" || theirs.Recipe == "" {
		return nil
	}
	if hasRecipe(mine, RecipeTrickle) && hasRecipe(theirs, "auto") {
		return NewRefuse(CodeRecipe, "%s (version %s) exchanges whole models and this agent exchanges fragments "+
			"(recipe trickle): give both the same train.compress, upgrade %[1]s, or set one train.recipe other than auto",
			theirs.Name, theirs.Software)
	}
	if hasRecipe(mine, "auto") && hasRecipe(theirs, RecipeTrickle) {
		return NewRefuse(CodeRecipe, "%s exchanges fragments (recipe trickle) and this agent exchanges whole models: give "+
			"both the same train.compress and train.recipe", theirs.Name)
	}
	differs := cmp.Or(Differences(mine.Recipe, theirs.Recipe), fmt.Sprintf("recipe %q", theirs.Recipe))
	differs = strings.ReplaceAll(differs, GraphAuto, "auto")
	return NewRefuse(CodeRecipe, "%s has %s: give both the same", theirs.Name, differs)
}

// Differences compares two lists of key=value settings. It names each key whose values differ, with both values.
func Differences(mine, theirs string) string {
	there := map[string]string{}
	for word := range strings.FieldsSeq(theirs) {
		key, value, _ := strings.Cut(word, "=")
		there[key] = value
	}
	var all []string
	for word := range strings.FieldsSeq(mine) {
		key, here, _ := strings.Cut(word, "=")
		if value, ok := there[key]; ok && value != here {
			all = append(all, fmt.Sprintf("%s %s (here %s)", key, value, here))
		}
	}
	return strings.NewReplacer(upgradeAdvice, "", weightsAdvice, "").Replace(strings.Join(all, ", "))
}

// NewRefuse returns a refusal whose text is truncated to MaxText.
func NewRefuse(code Code, format string, args ...any) *Refuse {
	text := fmt.Sprintf(format, args...)
	return &Refuse{Code: code, Text: clip(text, MaxText)}
}

func (h Hello) version() uint8 {
	if h.Version == 0 {
		return Version
	}
	return h.Version
}
