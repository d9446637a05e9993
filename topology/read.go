package topology

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/starling-ml/starling/internal/charset"
)

// ReadOptions control how a topology file is interpreted.
type ReadOptions struct {
	// Undirected treats a directed edge as undirected. Without it, a directed file must hold the reverse of every edge.
	Undirected bool
	// IgnoreWeights gives every edge the weight 1.
	IgnoreWeights bool
}

// fileFormat is a kind of topology file.
type fileFormat struct {
	name       string
	extensions []string
	limit      int64 // bytes; it keeps what a parser builds of a hostile file within about a gigabyte
	read       func(d *draft, text []byte, extension string) error
	write      func(*Graph, io.Writer) error
}

var formats = []fileFormat{
	{"edges", []string{"edges", "edgelist", "txt", "csv", "tsv"}, 256 << 20, readEdges, writeEdges},
	{"dot", []string{"dot", "gv"}, 4 << 20, readDOT, writeDOT},
	{"json", []string{"json", "cyjs"}, 16 << 20, readJSON, writeNodeLink},
}

// Formats returns the formats that Read and Write know, which are the usual extensions of their files: an
// edge list, Graphviz DOT, and JSON.
func Formats() []string {
	names := make([]string, len(formats))
	for i, f := range formats {
		names[i] = f.name
	}
	return names
}

// Read reads a topology file; the extension of name determines its format. The graph keeps the names of the vertices.
// If all are whole numbers, the vertices are in increasing order, and otherwise in the order in which they first
// appear. Errors begin with the name and, where there is one, the line.
func Read(name string, r io.Reader, o ReadOptions) (*Graph, error) {
	f, extension, err := formatOf(name)
	if err != nil {
		return nil, located(name, err)
	}
	file, err := io.ReadAll(io.LimitReader(r, f.limit+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	g, err := f.parse(file, extension, o)
	if err != nil {
		return nil, located(name, err)
	}
	return g, nil
}

func (f fileFormat) parse(file []byte, extension string, o ReadOptions) (*Graph, error) {
	if int64(len(file)) > f.limit {
		if f.name == "edges" {
			return nil, fmt.Errorf("larger than %d MiB: use a sparser graph", f.limit>>20)
		}
		return nil, fmt.Errorf("larger than %d MiB: use the format edges", f.limit>>20)
	}
	text, err := charset.Decode(file)
	if err != nil {
		return nil, err
	}
	if err := f.checkContent(text[:min(len(text), 4096)]); err != nil {
		return nil, err
	}
	d := &draft{ReadOptions: o}
	if err := f.read(d, fromWindows1252(text), extension); err != nil {
		return nil, err
	}
	return d.graph()
}

// formatOf returns the format and the lower-case extension of a file.
func formatOf(name string) (fileFormat, string, error) {
	name = strings.ToLower(name)
	extension := strings.TrimPrefix(filepath.Ext(name), ".")
	if extension == "txt" { // Notepad appends it, and Explorer hides it
		if f, inner, err := formatOf(strings.TrimSuffix(name, ".txt")); err == nil {
			return f, inner, nil
		}
	}
	var known []string
	for _, f := range formats {
		if slices.Contains(f.extensions, extension) {
			return f, extension, nil
		}
		known = append(known, f.extensions...)
	}
	switch extension {
	case "graphml", "gexf", "gml", "adjlist", "graph6", "sparse6":
		return fileFormat{}, "", convertWith("read_" + extension)
	case "net":
		return fileFormat{}, "", convertWith("read_pajek")
	case "xlsx", "xls", "ods", "numbers":
		return fileFormat{}, "", errors.New("workbooks are not read: save the sheet as CSV, with the columns source, target")
	case "gz", "bz2", "xz", "zip":
		return fileFormat{}, "", errors.New("compressed files are not read: unpack it")
	}
	return fileFormat{}, "", fmt.Errorf("extension %q is not one of %s: rename the file, or export it as an edge list",
		extension, strings.Join(known, ", "))
}

// convertWith explains how to convert a file that a function of networkx reads.
func convertWith(function string) error {
	return fmt.Errorf(`this format is not read: convert it with networkx, as in `+
		`json.dump(nx.node_link_data(nx.%s(FILE)), open("graph.json", "w"))`, function)
}

// contents recognise a format by the start of a file, whatever its extension.
var contents = []struct {
	start  *regexp.Regexp
	what   string
	format string // empty if it is not read
	reader string // of networkx
}{
	{regexp.MustCompile(`^\s*<(?s:.*)<graphml|^\s*<graphml`), "GraphML", "", "read_graphml"},
	{regexp.MustCompile(`^\s*<(?s:.*)<gexf|^\s*<gexf`), "GEXF", "", "read_gexf"},
	{regexp.MustCompile(`^\s*((Creator|Version) .*\s*)*graph\s*\[`), "GML", "", "read_gml"},
	{regexp.MustCompile(`^\s*\*(?i:vertices|network)\s`), "Pajek", "", "read_pajek"},
	{regexp.MustCompile(`^\s*%%MatrixMarket`), "Matrix Market", "", ""},
	{regexp.MustCompile(`^\s*<(\?xml|(?i:!doctype|html))`), "XML or a web page", "", ""},
	{regexp.MustCompile(`^\s*(?i:(strict\s+)?(di)?graph)(\s+\w+|\s+"[^"]*")?\s*\{(\s|\w|$)`), "DOT", "dot", ""},
	{regexp.MustCompile(`^\s*(\{\s*"|\[\s*[\[{])`), "JSON", "json", ""},
}

// checkContent refuses a file that starts like another format.
func (f fileFormat) checkContent(head []byte) error {
	for _, c := range contents {
		switch {
		case c.format == f.name || !c.start.Match(head):
		case c.format != "":
			return fmt.Errorf("the file is %s: end its name with .%s", c.what, c.format)
		case c.reader != "":
			return fmt.Errorf("the file is %s; %w", c.what, convertWith(c.reader))
		default:
			return fmt.Errorf("the file is %s: export the graph as an edge list, DOT or JSON", c.what)
		}
	}
	return nil
}

// fromWindows1252 converts the bytes that are not UTF-8. It leaves the others, so that the encoding of a comment does
// not change a name.
func fromWindows1252(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	var out bytes.Buffer
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			r = charmap.Windows1252.DecodeByte(text[0])
		}
		out.WriteRune(r)
		text = text[size:]
	}
	return out.Bytes()
}

// located puts the name before an error, and before the line with which a parser's error may begin.
func located(name string, err error) error {
	if c := err.Error()[0]; '0' <= c && c <= '9' {
		return fmt.Errorf("%s:%w", name, err)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// Write writes g in one of Formats(), with its names and weights.
func Write(g *Graph, format string, w io.Writer) error {
	for _, f := range formats {
		if f.name == format {
			return f.write(g, w)
		}
	}
	return fmt.Errorf("format %q is not one of %s", format, strings.Join(Formats(), ", "))
}
