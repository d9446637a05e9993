package task

import (
	"fmt"
	"hash/fnv"
	"path/filepath"
	"strings"
	"unicode"
)

// Terms say what the inputs and outputs of the model stand for, as words key=value. Where they are not the same on
// two peers, the average of their models means nothing.
func (t *Task) Terms() string {
	told := "data=" + t.Spec.Dataset
	if sources[t.Spec.Dataset].table {
		told += fmt.Sprintf(" label=%s columns=%s", brief(t.Spec.Label), brief(t.Train().Columns...))
		if classes := t.Classes(); classes != nil {
			told += " classes=" + brief(classes...)
		}
	}
	return told
}

// Table says for people what is learned from which columns of a file; empty: the data are no table.
func (t *Task) Table() string {
	if !sources[t.Spec.Dataset].table {
		return ""
	}
	learned := some([]string{t.Spec.Label}, "")
	if classes := t.Classes(); classes != nil {
		learned += " (" + some(classes, "classes") + ")"
	}
	return fmt.Sprintf("%s: %s from %s; %d rows, %d more held out", filepath.Base(t.Spec.Path), learned,
		some(t.Train().Columns, "columns"), t.Train().Len(), t.Test().Len())
}

// Dialect says for people how the file of a table differs from plain CSV; empty: in nothing.
func (t *Task) Dialect() string { return t.Train().Dialect }

// Warnings are about what the file of a table may not mean as it was read. Each names the file and the next step.
func (t *Task) Warnings() []string { return t.Train().Warnings }

// some lists a few names on one line, or says how many there are.
func some(names []string, what string) string {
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

// Scaling tells scalings of a table apart: those of two files differ unless nothing is scaled.
func (t *Task) Scaling() string {
	if !sources[t.Spec.Dataset].table || t.Spec.Scale == scaleNone {
		return scaleNone
	}
	return fmt.Sprintf("%s(%08x)", t.Spec.Scale, sum(fmt.Sprint(t.Train().Scaling, t.Train().Target)))
}

// brief is a list of names as one word; a long one is told by its number and a sum.
func brief(names ...string) string {
	const most = 72
	word := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '=' {
			return '_'
		}
		return r
	}, strings.Join(names, ","))
	if len(word) > most {
		return fmt.Sprintf("%d(%08x)", len(names), sum(strings.Join(names, "\x00")))
	}
	return word
}

func sum(text string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(text))
	return h.Sum32()
}
