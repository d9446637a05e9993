package settings

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/agnivade/levenshtein"
)

// Suggest returns `did you mean "x"?` for the choice nearest to a word, or "" if none is near.
func Suggest(word string, choices []string) string {
	return suggestWithin(word, choices, 1+len(word)/4)
}

// suggestWithin is Suggest with a limit on the edit distance.
func suggestWithin(word string, choices []string, limit int) string {
	best, distance := "", limit+1
	for _, choice := range choices {
		d := 1
		if len(word) <= 2 || !strings.HasPrefix(choice, word) {
			if len(word)-len(choice) >= distance {
				continue
			}
			d = levenshtein.ComputeDistance(strings.ToLower(word), strings.ToLower(choice))
		}
		if d < distance {
			best, distance = choice, d
		}
	}
	if best == "" {
		return ""
	}
	return `did you mean "` + best + `"?`
}

// synonyms gives, by key, the names that PyTorch, Hugging Face and other tools use for it. They are folded, and
// without the prefixes in countPrefixes.
var synonyms = map[string]string{
	"train.lr":                 "learningrate learnrate eta stepsize baselr",
	"train.lr_schedule":        "scheduler lrscheduler lrschedulertype learningrateschedule",
	"train.lr_schedule.warmup": "warmupsteps",
	"train.weight_decay":       "wd l2",
	"train.local_steps":        "innersteps localiterations syncevery",
	"train.recipe":             "algorithm algo strategy method",
	"train.codec":              "compression compressor quantization quantisation",
	"train.task.batch":         "batch batchsize bs trainbatchsize perdevicetrainbatchsize minibatchsize",
	"train.task.model":         "modelname architecture arch hiddensize",
	"train.task.label":         "labels labelcolumn targetcolumn",
	"train.task.columns":       "features featurecolumns",
	"train.task.path":          "datadir datapath datafile trainfile",
	"train.task.dataset":       "datasetname",
	"train.task.test_fraction": "testsize testsplit valsplit validationsplit",
	"train.stop.steps":         "steps trainsteps totalsteps iterations iters iter epochs trainepochs rounds",
	"train.stop.time":          "time duration timelimit",
	"train.eval_every":         "evalsteps evalinterval",
	"train.initial":            "pretrained initfrom modelnameorpath",
	"train.seed":               "seed randomseed randomstate",
	"train":                    "training trainer",
	"seed":                     "randomseed randomstate",
	"run":                      "runname experiment project",
	"peers.count":              "peers nodes workers clients agents worldsize",
	"network.peers":            "bootstrap bootstrappeers masteraddr",
	"network.listen":           "port bind",
	"topology.degree":          "neighbours neighbors",
	"checkpoint.dir":           "outputdir savedir",
	"checkpoint.every":         "savesteps saveevery",
	"checkpoint.keep":          "savetotallimit",
	"worker.command":           "script cmd",
	"output.dir":               "outputdir outdir",
}

var (
	countPrefixes = []string{"", "num", "numberof", "n", "max"}
	// mainSynonyms stand for the main key of any section.
	mainSynonyms = []string{"type", "kind", "name", "n", "num", "number"}
)

// unitNotes explain synonyms whose value does not carry over, by a part of their name.
var unitNotes = map[string]string{
	"epoch": " It counts steps, not epochs", "round": " It counts steps, not rounds",
	"savesteps": " It is a time", "evalsteps": " It is a time",
}

// keyIndex finds the keys of a configuration by the names that users may give them.
type keyIndex struct {
	all      []string
	byName   map[string][]string // by the folded last element, or last two, of a path
	synonyms map[string][]string
}

func newKeyIndex(root reflect.Type) *keyIndex {
	x := &keyIndex{all: paths(root, ""), byName: map[string][]string{}, synonyms: map[string][]string{}}
	for _, path := range x.all {
		steps := split(path)
		for n := 1; n <= min(2, len(steps)); n++ {
			name := fold(strings.Join(steps[len(steps)-n:], ""))
			x.byName[name] = append(x.byName[name], path)
		}
		for name := range strings.FieldsSeq(synonyms[path]) {
			x.synonyms[name] = append(x.synonyms[name], path)
		}
	}
	return x
}

// paths lists the paths of all keys of a struct. "[]" marks the items of a list.
func paths(t reflect.Type, above string) []string {
	if t = container(t); t == nil || t.Kind() == reflect.Map {
		return nil
	}
	if t.Kind() == reflect.Slice {
		return paths(t.Elem(), above+"[]")
	}
	var all []string
	for _, f := range fieldsOf(t) {
		path := join(above, f.name)
		all = append(append(all, path), paths(below(t, f.name), path)...)
	}
	return all
}

// hint returns the hint for an unknown key in a section that has the keys in names.
func (x *keyIndex) hint(section, key string, names []string) string {
	if slices.Contains(names, key+"_file") {
		return fmt.Sprintf("secrets are read from files: use %q", key+"_file")
	}
	if what, hint := diagnosePair(key); what != "" {
		return what + ": " + hint
	}
	if section == "tune" && (slices.Contains(x.all, key) || strings.Contains(key, ".")) {
		return "put it under tune.keys, as in keys: {train.lr: [0.2, 0.4]}"
	}
	folded := fold(key)
	if same := canonical(key, names); same != key {
		return fmt.Sprintf("did you mean %q?", same)
	}
	if main := mainKey(section); slices.Contains(names, main) && slices.Contains(mainSynonyms, folded) {
		return fmt.Sprintf("did you mean %q?", main)
	}
	if strings.HasPrefix(folded, "optim") {
		return "built-in models use SGD: set train.lr, train.momentum and train.weight_decay"
	}
	misplaced := len(x.byName[folded]) > 0 // train.batch means train.task.batch, not train.batches
	if hint := suggestWithin(key, names, 1); hint != "" && !misplaced {
		return hint
	}
	for _, p := range countPrefixes {
		name, ok := strings.CutPrefix(folded, p)
		if hint := cmp.Or(nearest(section, x.synonyms[name]), nearest(section, x.byName[name])); ok && hint != "" {
			return hint + unitNote(name)
		}
	}
	return cmp.Or(Suggest(key, names), x.misspelt(section, folded), "known here: "+strings.Join(names, ", "))
}

func unitNote(synonym string) string {
	for part, note := range unitNotes { // at most one matches
		if strings.Contains(synonym, part) {
			return note
		}
	}
	return ""
}

// misspelt suggests the keys and synonyms that are one edit away from a folded name.
func (x *keyIndex) misspelt(section, name string) string {
	var found []string
	for _, table := range []map[string][]string{x.byName, x.synonyms} {
		for known, paths := range table {
			if len(name) > 4 && name[0] == known[0] && suggestWithin(name, []string{known}, 1) != "" {
				found = append(found, paths...)
			}
		}
	}
	slices.Sort(found)
	return nearest(section, slices.Compact(found))
}

// nearest suggests the paths that have most in common with section and, among those, the fewest elements.
func nearest(section string, paths []string) string {
	var best []string
	from, least := split(section), 0
	for _, path := range paths {
		steps, shared := split(path), 0
		for shared < min(len(from), len(steps)) && from[shared] == strings.TrimSuffix(steps[shared], "[]") {
			shared++
		}
		if shared == len(from) && shared == len(steps)-1 {
			path = steps[shared]
		}
		path = strconv.Quote(path)
		if len(steps) == 1 && section != "" {
			path += " at the top level"
		}
		if cost := len(steps) - maxDepth*shared; best == nil || cost < least {
			best, least = []string{path}, cost
		} else if cost == least {
			best = append(best, path)
		}
	}
	if best == nil {
		return ""
	}
	return "did you mean " + strings.Join(best, " or ") + "?"
}

// variable returns a hint if a variable has single underscores where it needs two, or "".
func (x *keyIndex) variable(key string, at position) string {
	if !strings.HasPrefix(at.source.name, prefix) {
		return ""
	}
	for _, path := range x.all {
		if strings.ReplaceAll(path, ".", "_") == key {
			return "did you mean " + prefix + strings.ToUpper(strings.ReplaceAll(path, ".", "__")) + "?"
		}
	}
	return ""
}

var unmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
