package settings

import (
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// field maps a key to a struct field.
type field struct {
	name  string
	index []int
	rules rules
}

// rules holds the constraints of a jsonschema tag. The published schema uses the same tag.
type rules struct {
	required bool
	enum     []string
	limits   []limit
	item     bool // the value is in a list or a map
	lower    bool // the valid names are in lower case, and a later check knows them
}

// limit is one inequality: minimum, maximum, exclusiveMinimum or exclusiveMaximum.
type limit struct {
	name  string
	value float64
}

// knownFields caches the results of fieldsOf by type.
var knownFields sync.Map

// fieldsOf lists the keys of a struct in the order of its fields, with those of embedded structs.
func fieldsOf(t reflect.Type) []field {
	if known, ok := knownFields.Load(t); ok {
		return known.([]field)
	}
	var fields []field
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if name == "-" || !f.IsExported() {
			continue
		}
		if options == "inline" {
			for _, inner := range fieldsOf(f.Type) {
				inner.index = append([]int{i}, inner.index...)
				fields = append(fields, inner)
			}
			continue
		}
		if name == "" {
			name = strings.ToLower(f.Name)
		}
		r := parseRules(f.Tag.Get("jsonschema"))
		r.lower = name == "kind" || name == "model"
		fields = append(fields, field{name: name, index: []int{i}, rules: r})
	}
	knownFields.Store(t, fields)
	return fields
}

func parseRules(tag string) rules {
	var r rules
	for part := range strings.SplitSeq(tag, ",") {
		name, value, _ := strings.Cut(part, "=")
		switch name {
		case "required":
			r.required = true
		case "enum":
			r.enum = append(r.enum, value)
		case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum":
			if x, err := strconv.ParseFloat(value, 64); err == nil {
				r.limits = append(r.limits, limit{name, x})
			}
		}
	}
	return r
}

// violation describes how x violates the limit, or returns "".
func (l limit) violation(x float64) string {
	words, ok := "", true
	switch l.name {
	case "minimum":
		words, ok = "at least", x >= l.value
	case "maximum":
		words, ok = "at most", x <= l.value
	case "exclusiveMinimum":
		words, ok = "more than", x > l.value
	case "exclusiveMaximum":
		words, ok = "less than", x < l.value
	}
	if ok {
		return ""
	}
	return "must be " + words + " " + strconv.FormatFloat(l.value, 'g', -1, 64)
}
