package table

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func parse(t testing.TB, content string, r Request) (*Table, error) {
	return read(t.Context(), "t.csv", io.NewSectionReader(strings.NewReader(content), 0, int64(len(content))), r)
}

func gzipped(content string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = io.WriteString(z, content)
	z.Close()
	return b.String()
}

// zipped returns an archive of names and contents.
func zipped(members ...string) string {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for member := range slices.Chunk(members, 2) {
		w, _ := z.Create(member[0])
		_, _ = io.WriteString(w, member[1])
	}
	z.Close()
	return b.String()
}

// outcome describes a result in the form of the tests' expectations: the values, the classes and the warnings.
func outcome(table *Table, err error) string {
	if err != nil {
		return "error " + err.Error()
	}
	text := fmt.Sprint(table.Values)
	if table.Classes != nil {
		text += fmt.Sprintf(" %q", table.Classes)
	}
	for _, warning := range table.Warnings {
		text += " warning " + warning
	}
	return text
}

// check compares outcomes. An expectation that ends in "..." is a prefix.
func check(t *testing.T, r Request, cases map[string]string) {
	t.Helper()
	for content, want := range cases {
		got := outcome(parse(t, content, r))
		if prefix, open := strings.CutSuffix(want, "..."); got != want && (!open || !strings.HasPrefix(got, prefix)) {
			t.Errorf("%.100q\n got %s\nwant %s", content, got, want)
		}
	}
}

var (
	ask      = Request{Columns: []string{"a", "b"}}
	regress  = Request{Label: &Label{Name: "y", Regression: true}}
	classify = Request{Label: &Label{Name: "y"}}
)

func TestLayouts(t *testing.T) {
	const plain = "a,b\n1,2\n3,4\n"
	cases := map[string]string{}
	for _, content := range []string{
		plain, "b,a\r2,1\r4,3", "a,b\r\r\n1,2\r\r\n3,4\r\r\n\x1a", "a|b\n1|2\n3|4\n", "  a   b\n  1 \t 2 \n  3   4\n",
		"\ufeff\"a\",\"b\"\r\n\"1\", \"2\" \r\n3,4", "\ufeff\ufeffa,b\n1,2\n3,4", "'a','b'\n'1','2'\n3,4\n",
		"\xff\xfea\x00\t\x00b\x00\r\x00\n\x001\x00\t\x002\x00\r\x00\n\x003\x00\t\x004\x00",
		"sep=;\r\na;b\r\n1;2\r\n3;4\r\n", "\"sep=:\"\na:b\n1:2\n3:4\n", "sep=;,\n" + plain,
		"Report, 2020, final;\n;\na;b\n1;2\n3;4\n", "# a, and b\n\"Best\" rows\nYear,2020\n\n" + plain,
		"\"unclosed title\n" + plain, "Inputs,\n" + plain, ",a,b\n0,1,2\n1,3,4\n", "\"a\" \"b\"\n\"r1\" 1 2\n\"r2\" 3 4\n",
		"a,b,,\n1,2,,\n3,4\n", "a,b\n1,2,\n3,4,\n", "a,,b,x,x\n1,,2,\xff,\x00\n3,,4,u,v\n", plain + ",\n\"\",\"\"\n \n\n",
		"\"x,\ny,z\";a;b\n0;1;2\n0;3;4\n", "x, y, z;a;b\n0;1;2\n0;3;4\n", "a,x,b\n1,\"one\r\n\"\"two\"\",\",2\n3,,4\n",
		"a\tx\tb\n1\t\"Best\" one\t2\n3\t5\" disk\t4\n", "a\tx\tb\n1\t\"open\t2\n3\t\t4\n",
		`"a","x","b"` + "\n" + `1,"say \"hi\", \\",2` + "\n3,,4\n", "a,x,b\n" + `1,"C:\",2` + "\n3,,4\n",
		strings.Repeat("\n", 200) + plain, "\"a\";\"b\";\"x\"\n\"1\";1;2;\n\"2\";3;4;\n",
		"a,x,b\n1,'u,v',2\n3,w,4\n", gzipped(plain), gzipped("a,b\n1,2\n") + gzipped("3,4\n"),
		zipped("d/", "", "d/t.csv", plain, "__MACOSX/d/._t.csv", "x", ".DS_Store", "x"),
	} {
		cases[content] = "[1 2 3 4]"
	}
	check(t, ask, cases)
}

func TestMalformedRows(t *testing.T) {
	check(t, ask, map[string]string{
		"a,b\n1,2\nSource: us\n":     `error t.csv:3: 1 cells, but the header names 2 columns, in "Source: us": complete...`,
		"a,b,x\n1,2,\n1,5,2,\n":      `error t.csv:3: 4 cells, but the header names 3 columns, in "1,5,2,": put quotes...`,
		"a,b,x\n1,5,2,\n1,2,\n":      `error t.csv:3: 3 cells, but the header names 3 columns, in "1,2,": line 2 has 4...`,
		"a,b\n\"1\",2,3\n":           "error t.csv:2: 3 cells, but the header names 2 columns...",
		"\"a\",\"b\"\n\"r\",2,\n":    "error t.csv:2: the row has one cell more than the header, either a row name...",
		"a,b\n1,2\n\na,b,x\n3,4,u\n": "error t.csv:4: 3 cells, but the header names 2 columns...",
		"a;b\n0;1;2\n":               "error t.csv:2: 3 cells, but the header names 2 columns...",
		"a,b\n1,\"2\n3,4\n":          "error t.csv:2: a quote opens a cell and is never closed...",
		"a,b\n\"1\"0,2\n":            "error t.csv:2: text follows the quote that closes a cell...",
		"a,b\n1,2\n\ufeffa,b\n3,4\n": `error t.csv:3: column "a": "\ufeffa" repeats the header...`,
		"a,b\n1,2\nm,kg\n":           `error t.csv:3: column "a": "m" is not a number, nor is any other cell of the row...`,
		"a,b\n-,kg\n1,2\n": `error t.csv:2: column "b": "kg" is not a number: turn text into numbers; the row has no ` +
			"number at all: delete it if it holds units or a second header",
		"a,b\n1,2\nTotal,2\n": `error t.csv:3: column "a": "Total" is not a number: delete the row if it holds totals`,
		"a,b,a\n1,2,3\n":      `error t.csv:1: two columns are named "a"...`,
		"1,2\n3,4\n": `error t.csv:1: no column "a", which the model was trained on: the columns are "1", "2"; ` +
			"if these are values, add a first line that names the columns",
		"\"a,b\"\n\"1,2\"\n": `error t.csv:1: no column "a", which the model was trained on: the columns are "a,b"; ` +
			"each row is one quoted cell...",
		"\"a\n(m2)\";b;c\r\n1,5;3;4\r\n": `error t.csv:1: no column "a", which the model was trained on: ` +
			`the columns are "a\n(m2)", "b", "c"`,
		"x,z\n1,2\n3,4\n\na,b\n5,6\n": "[5 6] warning t.csv:5: this line is read as the header...",
		"A,b\n1,2\n":                  `[1 2] warning t.csv:1: there is no column "a", so "A" is read for it`,
		"A,a,b\n0,1,2\n":              "[1 2]",
	})
	check(t, Request{Columns: []string{"size (m2)", "Größe_1"}}, map[string]string{
		"\"size\r\n(m2)\";Größe_1\r\n1,5;3\r\n": "[1.5 3]",
		"size (m2);Gro\u0308ße.1\n1;2\n":        "[1 2] warning t.csv:1: there is no column...",
	})
}

func TestStrayQuotesAreAmbiguous(t *testing.T) {
	const ditto = "a,x,b\n1,\",2\n3,\",4\n"
	check(t, ask, map[string]string{ditto: "error t.csv:2: a quote either opens a cell of several lines, which gives " +
		"1 rows, or is plain text, which gives 2: set train.task.quote to double or none"})
	check(t, Request{Columns: ask.Columns, Format: Format{Quote: "none"}}, map[string]string{ditto: "[1 2 3 4]"})
	check(t, Request{Columns: ask.Columns, Format: Format{Quote: "double"}}, map[string]string{ditto: "[1 4]"})
}

func TestOtherFormatsAreNamed(t *testing.T) {
	check(t, ask, map[string]string{
		zipped("[Content_Types].xml", "", "xl/workbook.xml", ""): "error t.csv: the file is an Excel workbook: " +
			"save the sheet as CSV (UTF-8)",
		zipped("content.xml", ""):        "error t.csv: the file is an OpenDocument file...",
		zipped("a.csv", "", "b.csv", ""): `error t.csv: the zip archive holds 2 files, "a.csv", "b.csv": unzip it...`,
		zipped():                         "error t.csv: the zip archive holds no file",
		zipped("a", gzipped("a,b")):      "error t.csv: the content of the archive is compressed with gzip...",
		zipped("a", "a,b\n1,2\n")[:60]:   "error t.csv: decompress: zip: not a valid zip file: the archive is incomplete...",
		gzipped("a,b\n1,2\n3,4\n")[:26]:  "error t.csv: decompress: unexpected EOF: the archive is incomplete...",

		gzipped(strings.Repeat("\x00", 257) + "ustar"): "error t.csv: the file is a tar archive...",

		"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1":     "error t.csv: the file is an old or password-protected Excel workbook...",
		"PAR1\x15\x04":                         "error t.csv: the file is Parquet: convert it to CSV, as with pandas...",
		"{\"a\":1,\"b\":2}\n{\"a\":3,\"b\":4}": "error t.csv: the file is JSON Lines: convert it to CSV...",
		"[\n {\n  \"a\": 1\n }\n]":             "error t.csv: the file is JSON: convert it to CSV...",
		"<!DOCTYPE html>\n<p>Log in":           "error t.csv: the file is HTML or XML...",
		"@relation r\n@attribute a real\n":     "error t.csv: the file is ARFF...",
		"%PDF-1.7":                             "error t.csv: the file is a PDF document...",
		"\x01\x02\x00\x00\x03\x04":             "error t.csv: the file has zero bytes...",
	})
}

func TestMissingValues(t *testing.T) {
	gaps, listed := classify, Request{Label: &Label{Name: "y", Classes: []string{"NA", "1"}}}
	gaps.Gaps, listed.Gaps = true, true
	for _, word := range []string{"", "NA", "NaN", "nan", "null", "NULL", "#N/A", "<NA>", "?"} {
		cause := fmt.Sprintf("%q is no value: ", word)
		if word == "" {
			cause = "empty cell: "
		}
		feature, label := "a,y\n1,u\n"+word+",v\n", "a,y\n1,u\n2,v\n3,"+word+"\n"
		check(t, classify, map[string]string{
			feature: `error t.csv:3: column "a": ` + cause + "fill it in or drop the row, or set train.task.missing to mean",
			label:   `error t.csv:4: column "y": ` + cause + "give every row a class or drop it...",
		})
		check(t, regress, map[string]string{"a,y\n1," + word: `error t.csv:2: column "y": ` + cause + "fill it in..."})
		check(t, gaps, map[string]string{
			feature: `[1 0 NaN 1] ["u" "v"]`,
			label: fmt.Sprintf(`[1 0 2 1] ["u" "v"] warning t.csv:4: column "y": rows without a value, such as %q, `+
				"are left out: 1 of 3", word),
		})
	}
	check(t, listed, map[string]string{"a,y\n1,NA\n-,1.0\n": `[1 0 NaN 1] ["NA" "1"] ` +
		`warning t.csv:3: column "a": "-" is read as no value...`})
	check(t, gaps, map[string]string{"a,y\n1,\n": `error t.csv:2: column "y": no row has a value...`})
}

func TestClasses(t *testing.T) {
	check(t, classify, map[string]string{
		"a,y\n1,+\n2,-\n":                    `[1 0 2 1] ["+" "-"]`,
		"a,y\n1,mild\n2,None\n":              `[1 1 2 0] ["None" "mild"] warning t.csv:3: "None" is read as a class...`,
		"a,y\n1,u\n2,U\n":                    `[1 1 2 0] ["U" "u"] warning t.csv:3: "u" and "U" are read as two classes...`,
		"a,y\n1,1\n2,1.0\n":                  `[1 0 2 1] ["1" "1.0"] warning t.csv:3: "1" and "1.0" are read as two...`,
		"a,y\n1,café\n2,cafe\u0301\n3,5\"\n": `[1 1 2 1 3 0] ["5\"" "café"]`,
		"a,y\n1,u\n2,#REF!\n":                `error t.csv:3: column "y": "#REF!" is the error of a formula...`,
		"a,y\n1,u\n2,\"v":                    "error t.csv:3: a quote opens a cell and is never closed...",
		"0,1,y\n5,6,y\n7,8,n\n":              `[5 6 1 7 8 0] ["n" "y"]`,
		"5,6,n\n7,8,y\n9,9,n\n":              `error t.csv:1: no column "y" to predict...`,
	})
}

func TestCodePages(t *testing.T) {
	const russian = "a;y\n1;\xe4\xe0\n2;\xed\xe5\xf2\n"
	check(t, classify, map[string]string{
		"Gr\xf6\xdfe;y\n1\xa0240 \x80;caf\xe9\n2;u\n": `[1240 0 2 1] ["café" "u"] warning t.csv:1: the text is not UTF-8 ` +
			`and is read as windows-1252, which gives "Größe"; if that is wrong, set train.task.encoding`,
		russian: `error t.csv:2: the text is not UTF-8, and reads "äà" in windows-1252, "äŕ" in windows-1250, ` +
			`"да" in windows-1251...`,
		"a,y\n1,caf\x8e\n": `error t.csv:2: the text is not UTF-8, and reads "cafŽ" in windows-1252...`,
	})
	check(t, Request{Label: classify.Label, Format: Format{Encoding: "cp1251"}}, map[string]string{
		russian: `[1 0 2 1] ["да" "нет"]`, "a,y\n1,да\n2,нет\n": `[1 0 2 1] ["да" "нет"]`,
	})
	check(t, Request{Label: classify.Label, Format: Format{Encoding: "utf-8"}}, map[string]string{
		russian: "error t.csv:2: \"\ufffd\ufffd\" is not text in utf-8: correct train.task.encoding...",
	})
	check(t, Request{Label: &Label{Name: "性别"}}, map[string]string{
		"a,\xd0\xd4\xb1\xf0\n1,\xc4\xd0\n2,\xc5\xae\n": `[1 1 2 0] ["女" "男"]`,
	})
	check(t, Request{Columns: []string{"Größe"}}, map[string]string{
		"Gr\xf6\xdfe\n1\n": "[1]", "Gr\x9a\xa7e\n1\n": "[1]", "Gr\x94\xe1e\n1\n": "[1]", "Größe,x\n1,\xc3\n": "[1]",
	})
}

func TestDefaultColumns(t *testing.T) {
	const numbered = `warning t.csv:1: column "n" only numbers the rows...`
	rows := func(header string, first ...int) string {
		for _, n := range first {
			header += fmt.Sprintf("\n%d,1", n)
		}
		return header
	}
	check(t, regress, map[string]string{
		",a,,y,\n7,1,,2,\n":         "[1 2]",
		"a,e,b,y\n1,,2,3\n4,NA,5,6": `[1 2 3 4 5 6] warning t.csv:1: columns without values are left out: "e"`,
		"a,,y\n1,7,2\n":             `[1 2] warning t.csv:2: the column of "7" has no name and is left out...`,
		"y\nprice;y;a\n1;2;3\n":     "[1 3 2]",

		rows("n,y", 1, 2, 3, 4, 5):              "[1 1 2 1 3 1 4 1 5 1] " + numbered,
		rows("n,y", 9, 7, 8, 5, 6):              "[9 1 7 1 8 1 5 1 6 1] " + numbered,
		rows("n,y", 1, 2, 4, 5, 7):              "[1 1 2 1 4 1 5 1 7 1] " + numbered,
		rows("n,y", 20, 27, 34, 41, 48):         "[20 1 27 1 34 1 41 1 48 1]",
		rows("n,y", 1, 2, 2, 4, 5):              "[1 1 2 1 2 1 4 1 5 1]",
		rows("UserId,y", 70, 3, 9, 1, 5):        `[70 1 3 1 9 1 1 1 5 1] warning t.csv:1: column "UserId" only numbers...`,
		rows("Unnamed: 0,y", 0, 1, 0):           `[0 1 1 1 0 1] warning t.csv:1: column "Unnamed: 0" only numbers...`,
		"target;y;\nyear;2020;\nb;a;y\n1;2;3\n": "[1 2 3]",
		rows("user_id,y", 70, 3, 9, 1, 5):       `[70 1 3 1 9 1 1 1 5 1] warning t.csv:1: column "user_id" only numbers...`,

		",a,y\nu,1,2\nv,3,4\nw,5,6\nTotal,9,12\n": "error t.csv:5: the row holds the sums of the rows above it...",
		"a,y\n1,2\n3,4\n5,6\n9,12\n":              "[1 2 3 4 5 6 9 12] warning t.csv:5: the row holds the sums...",
	})
	check(t, Request{Columns: []string{"n"}, Label: regress.Label}, map[string]string{
		rows("n,y", 1, 2, 3, 4, 5): "[1 1 2 1 3 1 4 1 5 1]",
	})
}

func TestEmptyRowsKeepTheirPlace(t *testing.T) {
	table, err := parse(t, "t\na,b\n\n1,2\n,\n3,4\n,\n\n", Request{Columns: ask.Columns, Gaps: true})
	if err != nil || !slices.Equal(table.Lines, []int32{4, 6}) ||
		!slices.Equal(table.Empty, []EmptyRow{{3, true}, {5, false}}) {
		t.Errorf("got %+v, %v", table, err)
	}
	check(t, Request{Columns: []string{"a"}, Gaps: true}, map[string]string{
		"a\n1\n\n2\n\n": "[1 NaN 2]", "a\n1\n\"\"\n": "[1 NaN]",
	})
}

func TestLineEndsAcrossReads(t *testing.T) {
	in := newLines(iotest.OneByteReader(strings.NewReader("a\r\nb\r\r\nc\rd\r\re\n\r\r\rf")))
	var got []string
	for line, err := in.next(); err == nil; line, err = in.next() {
		got = append(got, string(line))
	}
	if want := []string{"a", "b", "c", "d", "", "e", "", "", "", "f"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLimits(t *testing.T) {
	var declared bytes.Buffer
	z := zip.NewWriter(&declared)
	_, _ = z.CreateRaw(&zip.FileHeader{Name: "t.csv", Method: zip.Deflate, UncompressedSize64: MaxBytes + 1})
	z.Close()
	var wide strings.Builder
	for i := range 1 << 14 {
		fmt.Fprintf(&wide, "c%d,", i)
	}
	check(t, regress, map[string]string{
		declared.String(): "error t.csv: larger than the limit of 4 GiB after decompression...",
		strings.Repeat(gzipped(strings.Repeat("1", 1<<20)), 65): "error t.csv: line 1 is longer than the limit of 64 MiB...",
		strings.Repeat(",", MaxColumns):                         "error t.csv:1: more columns than the limit of 1048576...",
		wide.String() + "y\n" + strings.Repeat("1\n", 1<<15): "error t.csv: 32768 rows of 16385 columns are more cells " +
			"than the limit of 536870912...",
	})
	in := &limited{r: strings.NewReader("12345"), left: 4, ended: t.Context().Err}
	if _, err := io.ReadAll(in); err == nil {
		t.Error("read past the limit")
	}
}

func TestPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	path := fmt.Sprintf("/dev/fd/%d", r.Fd())
	if _, err := os.Stat(path); err != nil {
		t.Skip("no names for pipes:", err)
	}
	_, _ = io.WriteString(w, zipped("t.csv", "a;b\n1.240;2,5\n"))
	w.Close()
	if got := outcome(Read(t.Context(), path, ask)); got != "[1240 2.5]" {
		t.Error(got)
	}
}

func FuzzRead(f *testing.F) {
	for _, content := range []string{
		"a,y\n1,x\n2,z\n3,x\n", "sep=;\nt\n;a;y\n0;1.240;2,5\n;;\n", "\ufeff y ,a\r\n\"1\",\"2\r\n\"\r\n",
		"\"a\" \"y\"\n\"r\" (1) $2\n", "y,a\n1e38,-1e38\n0x1p-2,1_0\n", "a\n\n1\n", gzipped("a\ty\n1\t\xe9\n"),
	} {
		f.Add(content, uint8(0))
	}
	f.Fuzz(func(t *testing.T, content string, choice uint8) {
		r := []Request{regress, classify, {Columns: []string{"a"}}}[choice%3]
		r.Gaps = choice&4 != 0
		table, err := parse(t, content, r)
		if err != nil {
			return
		}
		if len(table.Values) != table.Len()*table.Width || !slices.IsSorted(table.Lines) {
			t.Fatalf("%d values in rows %v of width %d", len(table.Values), table.Lines, table.Width)
		}
		for i, v := range table.Values {
			label := r.Label != nil && i%table.Width == table.Width-1
			if math.IsInf(v, 0) || math.IsNaN(v) && (label || !r.Gaps) ||
				label && table.Classes != nil && int(v) >= len(table.Classes) {
				t.Fatalf("value %d is %v", i, v)
			}
		}
	})
}
