package table

import (
	"fmt"
	"slices"
)

// Format decides what a file leaves ambiguous. An empty field makes the ambiguity an error.
type Format struct {
	Decimal  string // the decimal mark: point or comma
	Encoding string // the code page of a file that is not Unicode, such as windows-1250
	Quote    string // double, backslash (double, with \" inside), single or none
	// Flags makes errors name these settings as flags instead of configuration keys.
	Flags bool
}

// Validate checks the values of the fields.
func (f Format) Validate() error {
	if f.Decimal != "" && f.Decimal != markNames[point] && f.Decimal != markNames[comma] {
		return fmt.Errorf("unknown decimal mark %q: use point or comma", f.Decimal)
	}
	if f.Quote != "" && !slices.ContainsFunc(quotings, func(q quoting) bool { return q.name == f.Quote }) {
		return fmt.Errorf("unknown quote %q: use double, backslash, single or none", f.Quote)
	}
	if f.Encoding != "" && codePage(f.Encoding) == nil {
		return fmt.Errorf("unknown encoding %q: use a name such as windows-1252, windows-1251, shift_jis or gbk", f.Encoding)
	}
	return nil
}

// setting returns the name by which the user sets a field.
func (f Format) setting(field string) string {
	if f.Flags {
		return "--" + field
	}
	return "train.task." + field
}
