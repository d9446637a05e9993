package task

import (
	"fmt"
	"hash/fnv"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/starling-ml/starling/train/data"
)

// Terms describes the meaning of the model's inputs and outputs, as key=value pairs. Peers whose terms differ must not
// average their models.
func (t *Task) Terms() string {
	terms := "data=" + t.Spec.Dataset
	if sources[t.Spec.Dataset].table {
		terms += fmt.Sprintf(" label=%s columns=%s", asWord(t.Spec.Label), asWord(t.Train().Columns...))
		if classes := t.Classes(); classes != nil {
			terms += " classes=" + asWord(classes...)
		}
		if categories := t.Train().Categories; len(categories) > 0 {
			terms += fmt.Sprintf(" categories=(%08x)", checksum(fmt.Sprintf("%+q", categories)))
		}
	}
	return terms
}

// Table returns a readable summary of a table's label, columns and rows, or "" if the data are not a table.
func (t *Task) Table() string {
	if !sources[t.Spec.Dataset].table {
		return ""
	}
	label := listOrCount([]string{t.Spec.Label}, "")
	if classes := t.Classes(); classes != nil {
		label += " (" + listOrCount(classes, "classes") + ")"
	}
	return fmt.Sprintf("%s: %s from %s; %d rows, %d more held out", filepath.Base(t.Spec.Path), label,
		listOrCount(t.Train().Columns, "columns"), t.Train().Len(), t.Test().Len())
}

// Text lists a table's text columns with their numbers of categories, or returns "" if there are none.
func (t *Task) Text() string {
	columns := t.textColumns()
	for i, name := range columns {
		columns[i] = fmt.Sprintf("%s (%d)", name, len(t.Train().Categories[name]))
	}
	return listOrCount(columns, "columns")
}

// Dialect describes how the file of a table differs from plain CSV, or returns "" if it does not.
func (t *Task) Dialect() string { return t.Train().Dialect }

// Warnings lists possible misreadings of a table's file. Each names the file and the next step.
func (t *Task) Warnings() []string { return t.Train().Warnings }

// listOrCount lists a few names on one line, or returns their number if there are many.
func listOrCount(names []string, what string) string {
	const few = 8
	if len(names) > few {
		return fmt.Sprintf("%d %s", len(names), what)
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.Join(names, ", "))
}

// Scaling returns a fingerprint of a table's scaling, or "none" if nothing is scaled.
func (t *Task) Scaling() string {
	set := t.Train()
	if !t.Spec.IsTable() || set.Scaling.Ranges() == nil && set.Target == (data.Scaler{Deviation: 1}) {
		return scaleNone
	}
	return fmt.Sprintf("%s(%08x)", scaleStandard, checksum(fmt.Sprint(set.Scaling, set.Target)))
}

// asWord joins names into a single word. It replaces a list that is long, or has invisible characters, by its length
// and a checksum.
func asWord(names ...string) string {
	const maxLength = 72
	word := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '=' {
			return '_'
		}
		return r
	}, strings.Join(names, ","))
	invisible := func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }
	if len(word) > maxLength || strings.ContainsFunc(word, invisible) {
		return fmt.Sprintf("%d(%08x)", len(names), checksum(strings.Join(names, "\x00")))
	}
	return word
}

func checksum(text string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(text))
	return h.Sum32()
}
