package task_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/task"
)

// sheet is a table before it is saved. A cell is a string or a float64.
type sheet [][]any

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// newSheet returns a table in which many numbers are ambiguous by themselves. One cell shows the decimal mark.
func newSheet(r *rand.Rand, regression bool) sheet {
	s := sheet{{"Größe; m, net", "count\nper day", "rate", "y"}}
	for i := range 12 {
		var label any = []string{"café", `5" disk, used`, "a;b|c"}[i%3]
		if regression {
			label = float64(r.IntN(9000))
		}
		s = append(s, []any{
			float64(r.IntN(9000)-1000) / 1000, float64(r.IntN(pick(r, 999, 99_999, 9_999_999))), float64(r.IntN(99)), label,
		})
	}
	s[1+r.IntN(12)][2] = 7.95
	s[1+r.IntN(12)][0] = nil
	return s
}

// dialect is a way to save a sheet.
type dialect struct {
	Separator, Decimal, Group, End, Missing, Escape, Packing string

	QuoteAll, SepLine, Title, Index, EmptyColumn, EmptyRows bool

	Encoding encoding.Encoding
}

var plain = dialect{Separator: ",", Decimal: ".", End: "\n", Escape: `""`, Encoding: encoding.Nop}

func newDialect(r *rand.Rand) dialect {
	coin := func() bool { return r.IntN(2) == 0 }
	marks := pick(r, ". ", ".,", ".'", ",.", ", ", ",\u00a0")
	d := dialect{
		Separator: pick(r, ",", ";", "\t", "|"), Decimal: marks[:1], Group: pick(r, "", marks[1:], marks[1:]),
		End: pick(r, "\n", "\r\n", "\r", "\r\r\n"), Missing: pick(r, "", "NA", "NaN", "null", "#N/A"),
		Escape: pick(r, `""`, `""`, `\"`), Packing: pick(r, "", "gzip", "zip"),
		QuoteAll: coin(), SepLine: coin(), Title: coin(), Index: coin(), EmptyColumn: coin(), EmptyRows: coin(),
		Encoding: pick[encoding.Encoding](r, encoding.Nop, unicode.UTF8BOM, charmap.Windows1252,
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
			unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)),
	}
	return d
}

func (d dialect) cell(value any) string {
	text, _ := value.(string)
	switch v := value.(type) {
	case nil:
		text = d.Missing
	case float64:
		whole, fraction, _ := strings.Cut(strconv.FormatFloat(v, 'f', -1, 64), ".")
		for i := len(whole) - 3; i > 0; i -= 3 {
			whole = whole[:i] + d.Group + whole[i:]
		}
		text = strings.TrimSuffix(whole+d.Decimal+fraction, d.Decimal)
	}
	if d.QuoteAll || strings.ContainsAny(text, d.Separator+"\"\n") {
		text = `"` + strings.ReplaceAll(text, `"`, d.Escape) + `"`
	}
	return text
}

func (d dialect) text(s sheet) string {
	var text strings.Builder
	write := func(index any, row ...any) {
		if d.Index {
			row = append([]any{index}, row...)
		}
		if d.EmptyColumn {
			row = append(slices.Clone(row), "")
		}
		var cells []string
		for _, value := range row {
			cells = append(cells, d.cell(value))
		}
		text.WriteString(strings.Join(cells, d.Separator) + d.End)
	}
	if d.SepLine {
		text.WriteString("sep=" + d.Separator + d.End)
	}
	if d.Title {
		write("", "Sales, by day; y in pieces", "", "", 2020.0)
		write("", "", "", "", "")
	}
	write("", s[0]...)
	for i, row := range s[1:] {
		write(float64(i), row...)
	}
	if d.EmptyRows {
		write("", "", "", "", "")
		text.WriteString(d.End)
	}
	return text.String()
}

func (d dialect) save(t *testing.T, s sheet) string {
	t.Helper()
	var file bytes.Buffer
	var w io.Writer = &file
	finish := func() error { return nil }
	switch d.Packing {
	case "gzip":
		z := gzip.NewWriter(w)
		w, finish = z, z.Close
	case "zip":
		z := zip.NewWriter(w)
		w, _ = z.Create("table.txt")
		finish = z.Close
	}
	text, err := d.Encoding.NewEncoder().String(d.text(s))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(w, text)
	path := filepath.Join(t.TempDir(), "t.csv")
	if err := finish(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestEveryDialectGivesTheSameModel also checks that the model reads the same rows to predict from.
func TestEveryDialectGivesTheSameModel(t *testing.T) {
	testkit.Numerical(t)
	for seed := range testkit.Scale[uint64](50, 200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			spec := task.Spec{Dataset: "csv", Label: "y", Model: pick(r, "softmax", "linear"), Missing: "mean", Batch: 4}
			s, d := newSheet(r, spec.Model == "linear"), newDialect(r)
			t.Logf("%+v\n%s", d, d.text(s))
			var saved []task.Saved
			var params [][]float32
			var rows []string
			for _, d := range []dialect{plain, d} {
				spec.Path = d.save(t, s)
				k, p := trained(t, spec, 10)
				asked, err := k.Rows(spec.Path)
				if err != nil {
					t.Fatal(err)
				}
				saved, params, rows = append(saved, k.Saved()), append(params, p), append(rows, fmt.Sprint(asked))
			}
			if !reflect.DeepEqual(saved[0], saved[1]) || !slices.Equal(params[0], params[1]) || rows[0] != rows[1] {
				t.Errorf("plain and in the dialect:\n%+v\n%v\n%q", saved, params, rows)
			}
		})
	}
}
