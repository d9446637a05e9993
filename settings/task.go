package settings

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/starling-ml/starling/train/task"
)

// Task selects the data set, the built-in model and the batch size.
type Task struct {
	// Dataset is digits (built in), mnist, fashion-mnist, idx (a directory in MNIST's format) or csv.
	Dataset Dataset `yaml:"dataset,omitempty"`
	// Path is the file of a csv data set or the directory of an idx one. It is optional for mnist and fashion-mnist.
	Path Path `yaml:"path,omitempty"`
	// Label is the CSV column to predict.
	Label Word `yaml:"label,omitempty"`
	// Kind is classification or regression. The default is regression for the model linear and classification
	// otherwise.
	Kind string `yaml:"kind,omitempty" jsonschema:"enum=classification,enum=regression"`
	// Scale is the scaling of CSV columns: standard (mean 0 and standard deviation 1 over the training rows of the
	// sites that begin the run) or none.
	Scale string `yaml:"scale,omitempty" jsonschema:"enum=standard,enum=none"`
	// ScaleBy is the path of a CSV file from which the scaling is computed instead. Two rows, with the minimum and the
	// maximum of each column of numbers, are enough.
	ScaleBy Path `yaml:"scale_by,omitempty"`
	// Classes lists the classes of a CSV file in order. The default is the values of the label column at the sites that
	// begin the run, sorted.
	Classes []Word `yaml:"classes,omitempty"`
	// Columns lists the CSV columns to use as features, in order. The default is every column that has a name and a
	// value at those sites, except the label.
	Columns []Word `yaml:"columns,omitempty"`
	// Ignore lists CSV columns that are not used, such as identifiers and free text.
	Ignore []Word `yaml:"ignore,omitempty"`
	// Categorical lists CSV columns that hold categories although most of their values are not words, such as postal
	// codes.
	Categorical []Word `yaml:"categorical,omitempty"`
	// MinRows is the fewest rows on which a class, a category or a statistic must rest to leave this site. The default
	// is 10.
	MinRows int `yaml:"min_rows,omitempty" jsonschema:"minimum=0,maximum=10000"`
	// Missing selects how missing numbers, such as NA, are handled: refuse (the default) rejects the file, and mean
	// substitutes the mean of the column for a feature and leaves out rows without a label.
	Missing string `yaml:"missing,omitempty" jsonschema:"enum=refuse,enum=mean"`
	// Decimal is the decimal mark, point or comma, of a CSV file whose cells do not show whether 2.155 is about two or
	// about two thousand.
	Decimal string `yaml:"decimal,omitempty" jsonschema:"enum=point,enum=comma"`
	// Encoding is the code page of a CSV file that is not Unicode, such as windows-1250, shift_jis or macintosh.
	Encoding string `yaml:"encoding,omitempty"`
	// Quote says how a CSV file quotes cells, if the file does not show it: double, backslash (double quotes that a
	// backslash escapes), single or none.
	Quote string `yaml:"quote,omitempty" jsonschema:"enum=double,enum=backslash,enum=single,enum=none"`
	// TestFraction is the fraction of digits or of a CSV file that is held out. The other data sets have their own
	// test split.
	TestFraction float64 `yaml:"test_fraction,omitempty" jsonschema:"exclusiveMinimum=0,exclusiveMaximum=1"`
	// Model is softmax, linear, or mlp- followed by the widths of the hidden layers, as in mlp-256-256. The default is
	// mlp-48 for classification and linear for regression.
	Model string `yaml:"model,omitempty"`
	// Batch is the number of samples per local step.
	Batch int `yaml:"batch,omitempty" jsonschema:"minimum=1,maximum=65536"`
}

// Dataset is the name of a data set.
type Dataset string

// Choices lists the data sets.
func (Dataset) Choices() []string { return task.Datasets() }

// spec converts t to a task.Spec without the optimizer's fields.
func (t Task) spec() task.Spec {
	return task.Spec{
		Dataset: string(t.Dataset), Path: string(t.Path), Label: string(t.Label), Kind: t.Kind,
		Scale: t.Scale, ScaleBy: string(t.ScaleBy), Classes: Words(t.Classes), Columns: Words(t.Columns), Missing: t.Missing,
		Ignore: Words(t.Ignore), Categorical: Words(t.Categorical), MinRows: t.MinRows,
		Decimal: t.Decimal, Encoding: t.Encoding, Quote: t.Quote,
		TestFraction: t.TestFraction, Model: t.Model, Batch: t.Batch,
	}
}

// taskKeys maps the first word of an error of train/task to a key of the train section.
var taskKeys = map[string]string{
	"model": "task.model", "kind": "task.kind", "scale": "task.scale", "missing": "task.missing", "batch": "task.batch",
	"learning": "lr", "schedule": "lr_schedule", "momentum": "momentum", "weight": "weight_decay",
	"estimator": "estimator", "encoding": "task.encoding", "ignore": "task.ignore",
}

// validate reports an invalid spec at the key that the error names.
func validate(d *Document, path string, spec task.Spec) {
	err := spec.Validate()
	if err == nil {
		return
	}
	word, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "unknown "), " ")
	d.Check(join(path, cmp.Or(taskKeys[word], "task")), err)
}

// check reports a data path that does not exist.
func (t Task) check(d *Document, path string) {
	if t.Path == "" {
		return
	}
	if _, err := os.Stat(string(t.Path)); errors.Is(err, fs.ErrNotExist) {
		d.Problem(join(path, "path"), "there is no "+string(t.Path),
			"a path in a file is relative to the folder of that file")
	}
}
