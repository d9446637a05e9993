package data_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/data"
)

// file writes a file and returns its path.
func file(t testing.TB, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func zipped(t testing.TB, content []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// flowers is a table with n rows of three classes in which size grows with the class, and a constant.
func flowers(n int) []byte {
	var b bytes.Buffer
	b.WriteString("\ufeffsize, kind ,weight,same\r\n")
	for i := range n {
		fmt.Fprintf(&b, "%d,%s,%g,7\r\n", 100*(i%3)+i, []string{"rose", "aster", "lily"}[i%3], float64(i)/8)
	}
	return b.Bytes()
}

func TestTableOfClasses(t *testing.T) {
	t.Parallel()
	for name, content := range map[string][]byte{"flowers.csv": flowers(30), "flowers.csv.gz": zipped(t, flowers(30))} {
		split, err := data.CSV(t.Context(), file(t, name, content), data.Table{Label: "kind", Fraction: 0.2})
		if err != nil {
			t.Fatal(err)
		}
		if want := []string{"aster", "lily", "rose"}; !slices.Equal(split.Train.Classes, want) {
			t.Errorf("classes %v, want %v", split.Train.Classes, want)
		}
		if want := []string{"size", "weight", "same"}; !slices.Equal(split.Train.Columns, want) {
			t.Errorf("columns %v, want %v", split.Train.Columns, want)
		}
		if split.Train.Len() != 24 || split.Test.Len() != 6 {
			t.Errorf("%d and %d rows, want 24 and 6", split.Train.Len(), split.Test.Len())
		}
		checkStandard(t, split.Train)
		for _, part := range []data.Subset{split.Train, split.Test} {
			checkFlowers(t, part)
		}
	}
}

// checkStandard checks that inputs have mean 0 and deviation 1, and the constant one 0.
func checkStandard(t *testing.T, s data.Subset) {
	t.Helper()
	x := make([]float32, 3)
	var sum, squares [3]float64
	for i := range s.Len() {
		s.Read(i, x)
		for k, v := range x {
			sum[k] += float64(v)
			squares[k] += float64(v) * float64(v)
		}
	}
	for k, want := range []float64{1, 1, 0} {
		mean, square := sum[k]/float64(s.Len()), squares[k]/float64(s.Len())
		if math.Abs(mean) > 1e-6 || math.Abs(square-want) > 1e-5 {
			t.Errorf("input %d has mean %v and mean square %v, want 0 and %v", k, mean, square, want)
		}
	}
}

// checkFlowers takes the rows back to their numbers and checks them and their classes.
func checkFlowers(t *testing.T, s data.Subset) {
	t.Helper()
	x := make([]float32, 3)
	for i := range s.Len() {
		class := s.Classes[int(s.Read(i, x))]
		row := int(math.Round(s.Scaling[1].Invert(x[1]) * 8))
		size := int(math.Round(s.Scaling[0].Invert(x[0])))
		if size != 100*(row%3)+row || class != []string{"rose", "aster", "lily"}[row%3] {
			t.Errorf("row %d has size %d and class %s", row, size, class)
		}
	}
}

func TestTableOfNumbers(t *testing.T) {
	t.Parallel()
	csv := []byte("rooms,price\n1,100000\n2,200000\n3,300000\n4,400000\n5,500000\n")
	prices := data.Table{Label: "price", Regression: true, Fraction: 0.3}
	split, err := data.CSV(t.Context(), file(t, "houses.csv", csv), prices)
	if err != nil {
		t.Fatal(err)
	}
	x := make([]float32, 1)
	for i := range split.Train.Len() {
		y := split.Train.Read(i, x)
		rooms, price := split.Train.Scaling[0].Invert(x[0]), split.Train.Target.Invert(y)
		if math.Abs(price-1e5*rooms) > 1 || math.Abs(float64(y)) > 3 {
			t.Errorf("price %v (scaled %v) of %v rooms", price, y, rooms)
		}
	}
	unscaled := data.Table{Label: "price", Regression: true, Fraction: 0.3, Raw: true}
	raw, err := data.CSV(t.Context(), file(t, "houses.csv", csv), unscaled)
	if err != nil {
		t.Fatal(err)
	}
	if y := raw.Train.Read(0, x); y != 1e5*x[0] {
		t.Errorf("raw price %v of %v rooms", y, x[0])
	}
}

func TestLargeNumbersKeepTheirDifferences(t *testing.T) {
	t.Parallel()
	csv := []byte("time,ok\n1700000001,no\n1700000002,yes\n1700000003,no\n1700000004,yes\n1700000005,no\n")
	split, err := data.CSV(t.Context(), file(t, "log.csv", csv), data.Table{Label: "ok", Fraction: 0.2})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[float32]bool{}
	x := make([]float32, 1)
	for i := range split.Train.Len() {
		split.Train.Read(i, x)
		seen[x[0]] = true
	}
	if len(seen) != 4 {
		t.Errorf("%d different values of 4", len(seen))
	}
}

func TestScalesOfOtherColumns(t *testing.T) {
	t.Parallel()
	path := file(t, "a.csv", []byte("a,b,y\n1,2,3\n4,5,6\n7,8,9\n"))
	scales := &data.Scales{Inputs: data.Scaling{{Deviation: 1}}}
	table := data.Table{Label: "y", Regression: true, Fraction: 0.4, Scales: scales}
	if _, err := data.CSV(t.Context(), path, table); err == nil || !strings.Contains(err.Error(), "scales of 1 columns") {
		t.Errorf("one of two: %v", err)
	}
}

func TestClassesInOrder(t *testing.T) {
	t.Parallel()
	csv := []byte("x,y\n1,10\n2,9\n3,10\n4,-1\n5,9\n")
	split, err := data.CSV(t.Context(), file(t, "a.csv", csv), data.Table{Label: "y", Fraction: 0.2})
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"-1", "9", "10"}; !slices.Equal(split.Train.Classes, want) {
		t.Errorf("classes %v, want %v", split.Train.Classes, want)
	}
	given := []string{"10", "9", "8", "-1"}
	split, err = data.CSV(t.Context(), file(t, "a.csv", csv), data.Table{Label: "y", Fraction: 0.2, Classes: given})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(split.Train.Classes, given) {
		t.Errorf("classes %v, want %v", split.Train.Classes, given)
	}
}

// TestTablesOfSpreadsheets: many of them write semicolons, and commas in numbers.
func TestTablesOfSpreadsheets(t *testing.T) {
	t.Parallel()
	for _, csv := range []string{
		"rooms;size;price\r\n1;10,5;7\r\n2;20.25;8\r\n3;-30;9\r\n",
		"rooms\tsize\tprice\n1\t10.5\t7\n2\t20,25\t8\n3\t-30\t9\n",
		"\"rooms\",\"size\",\"price\"\n1,10.5,7\n2,20.25,8\n3,-30,9\n",
	} {
		rows, err := data.ReadRows(t.Context(), file(t, "t.csv", []byte(csv)), []string{"price", "size"}, false)
		if err != nil || !reflect.DeepEqual(rows, [][]float64{{7, 10.5}, {8, 20.25}, {9, -30}}) {
			t.Errorf("%q: %v, %v", csv, rows, err)
		}
	}
}

func TestGapsAreTheMean(t *testing.T) {
	t.Parallel()
	path := file(t, "t.csv", []byte("size,rooms,same,price\n10,1,,5\n,2,,6\n30,NA,,7\n20,4,?,8\n15,5,,9\n"))
	table := data.Table{Label: "price", Regression: true, Fraction: 0.2, Gaps: true}
	split, err := data.CSV(t.Context(), path, table)
	if err != nil {
		t.Fatal(err)
	}
	x, zeros := make([]float32, 3), [3]int{}
	var sum, squares [3]float64
	for i := range split.Train.Len() {
		split.Train.Read(i, x)
		for k, v := range x {
			if v == 0 {
				zeros[k]++
			}
			sum[k] += float64(v)
			squares[k] += float64(v * v)
		}
	}
	if zeros != [3]int{1, 1, 4} || math.Abs(sum[0]) > 1e-6 || math.Abs(squares[0]-3) > 1e-5 {
		t.Errorf("%v gaps, sums %v, squares %v: want the others scaled to mean 0 and deviation 1", zeros, sum, squares)
	}
	rows, err := data.ReadRows(t.Context(), path, []string{"size"}, true)
	if err != nil || split.Train.Scaling[0].Apply(rows[1][0]) != 0 {
		t.Errorf("asked about %v, %v", rows, err)
	}
	table.Label = "rooms"
	if split, err := data.CSV(t.Context(), path, table); err != nil || split.Train.Set.Len() != 4 {
		t.Errorf("the row without a label is not left out: %v", err)
	}
	table.Gaps = false
	_, err = data.CSV(t.Context(), path, table)
	if err == nil || !strings.HasSuffix(err.Error(), "or set train.task.missing to mean") {
		t.Errorf("a gap: %v", err)
	}
}

func TestColumnsToLearnFrom(t *testing.T) {
	t.Parallel()
	path := file(t, "t.csv", []byte("id,size,city,rooms,price\nA7,10,Bern,1,5\nB8,20,Basel,2,6\nC9,30,Biel,3,7\n"))
	table := data.Table{Label: "price", Regression: true, Raw: true, Fraction: 0.3, Columns: []string{"rooms", "size"}}
	split, err := data.CSV(t.Context(), path, table)
	if err != nil {
		t.Fatal(err)
	}
	x := make([]float32, 2)
	if split.Train.Read(0, x); !slices.Equal(split.Train.Columns, table.Columns) || x[1] != 10*x[0] {
		t.Errorf("columns %v with %v, want %v", split.Train.Columns, x, table.Columns)
	}
	for want, columns := range map[string][]string{
		`t.csv:1: no column "room" to learn from: the columns are "id", "size"`: {"room"},
		`t.csv:1: column "price" is named twice`:                                {"size", "price"},
		`t.csv:1: column "size" is named twice`:                                 {"size", "size"},
	} {
		table.Columns = columns
		if _, err := data.CSV(t.Context(), path, table); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

func TestTableErrorsSayWhere(t *testing.T) {
	t.Parallel()
	var many strings.Builder
	many.WriteString("a,price\n")
	amounts := "a,price\n"
	for i := range 1001 {
		fmt.Fprintf(&many, "1,%d\n", i)
		amounts += fmt.Sprintf("1,%g\n", float64(i%25)/10)
	}
	number := data.Table{Label: "price", Regression: true, Fraction: 0.2}
	class := data.Table{Label: "price", Fraction: 0.2}
	two := data.Table{Label: "price", Fraction: 0.2, Classes: []string{"low", "high"}}
	for _, c := range []struct {
		csv, want string
		table     data.Table
	}{
		{"", "t.csv: empty: the first line must name the columns", number},
		{"a,b\n1,2\n", `t.csv:1: no column "price" to predict: the columns are "a", "b"`, number},
		{"price\n1\n", "t.csv:1: only the column to predict", number},
		{"a,a,price\n", `t.csv:1: two columns are named "a"`, number},
		{"a,price\n", "t.csv: a header and no rows", number},
		{"a,price\n1,2\n3\n", "t.csv:3: 1 cells, but the header names 2 columns", number},
		{"a,price\n1,2\n\n3,4,5\n", "t.csv:4: 3 cells, but the header names 2 columns", number},
		{"a,price\n1,2\nn/a,3\n", `t.csv:3: column "a": "n/a" is no value: fill it in`, number},
		{"a,price\n1,2\n,3\n", `t.csv:3: column "a": empty cell`, number},
		{"a,price\n1,2\nNaN,3\n", `t.csv:3: column "a": "NaN" is no value`, number},
		{"a,price\n1,2\nBern,3\n", `t.csv:3: column "a": "Bern" is not a number: turn text into numbers, or name`, number},
		{"a\tprice\n1,234\t3\n", `t.csv:2: column "a": "1,234" is 1234 with a decimal point and 1.234`, number},
		{"a;price\n1.5,2;3\n", `t.csv:2: column "a": "1.5,2" is not a number`, number},
		{"a,price\n1,2\n1,-inf\n", `t.csv:3: column "price": "-inf" is not a finite`, number},
		{"a,price\n1,2\n1,1e39\n", `t.csv:3: column "price": "1e39" is not a finite`, number},
		{"a,price\n1,2\n1,1e999\n", `t.csv:3: column "price": "1e999" is not a finite`, number},
		{"a,price\n1,cheap\n", `t.csv:2: column "price": "cheap" is not a number`, number},
		{"a,price\n1,\n", `t.csv:2: column "price": empty cell: give every row a class`, class},
		{"a,price\n1,x\n2,x\n", `t.csv: column "price" has one class, "x"`, class},
		{amounts, `t.csv: column "price" has 25 different numbers in 1001 rows: to predict a number set`, class},
		{many.String()[:len("a,price\n")+10*4+20*5], `t.csv: column "price" has 30 different numbers`, class},
		{many.String(), `t.csv:1002: column "price": more than 1000 different values`, class},
		{"a,price\n1,low\n2,\x1b[31m\n", `t.csv:3: column "price": "\x1b[31m" has control characters`, class},
		{"a,price\n1,low\n2,mid\n", `t.csv:3: column "price": "mid" is not one of the classes "low", "high"`, two},
		{"a,price\n1,\"x\n", "t.csv:2:", class},
		{"a,price\n1,2\n", "data set t.csv has 1 rows: too few", number},
		{"\x1f\x8b broken", "t.csv: decompress:", number},
	} {
		_, err := data.CSV(t.Context(), file(t, "t.csv", []byte(c.csv)), c.table)
		if err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%.30q: error %v\nwant %s", c.csv, err, c.want)
		}
	}
	_, err := data.CSV(t.Context(), "/nowhere/t.csv", number)
	if err == nil || !strings.Contains(err.Error(), "/nowhere/t.csv") {
		t.Errorf("missing file: %v", err)
	}
}

func TestReadRows(t *testing.T) {
	t.Parallel()
	path := file(t, "new.csv", []byte("note,weight,size\nbig,1,2\nsmall,3,4\n"))
	rows, err := data.ReadRows(t.Context(), path, []string{"size", "weight"}, false)
	if err != nil {
		t.Fatal(err)
	}
	if len(rows) != 2 || !slices.Equal(rows[0], []float64{2, 1}) || !slices.Equal(rows[1], []float64{4, 3}) {
		t.Errorf("rows %v, want the columns asked for", rows)
	}
	for want, columns := range map[string][]string{
		`new.csv:1: no column "color", which the model was trained on`: {"color"},
		`new.csv:2: column "note": "big" is not a number`:              {"note"},
	} {
		if _, err := data.ReadRows(t.Context(), path, columns, false); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
	if _, err := data.ReadRows(t.Context(), filepath.Dir(path)+"/none.csv", nil, false); err == nil {
		t.Error("read a missing file")
	}
}

// TestScaledByAnotherTable: peers with different files and the same ranges scale alike.
func TestScaledByAnotherTable(t *testing.T) {
	t.Parallel()
	ranges := file(t, "ranges.csv", []byte("price,size\n0,10\n400,30\n"))
	table := data.Table{Label: "price", Regression: true, ScaleBy: ranges, Fraction: 0.25}
	for _, rows := range []string{"10,100\n20,200\n30,300\n20,0\n", "30,1\n30,2\n30,3\n30,4\n"} {
		split, err := data.CSV(t.Context(), file(t, "t.csv", []byte("size,price\n"+rows)), table)
		if err != nil {
			t.Fatal(err)
		}
		got, want := split.Train, data.Scaler{Mean: 20, Deviation: 10}
		if got.Scaling[0] != want || got.Target != (data.Scaler{Mean: 200, Deviation: 200}) {
			t.Errorf("scaled by %v and %v", got.Scaling, got.Target)
		}
	}
	for content, want := range map[string]string{
		"size\n1\n2\n":      `no column "price"`,
		"size,price\n1,2\n": "has 1 rows: give at least two",
	} {
		table.ScaleBy = file(t, "ranges.csv", []byte(content))
		if _, err := data.CSV(t.Context(), file(t, "t.csv", []byte("size,price\n1,2\n2,3\n3,4\n")), table); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}
