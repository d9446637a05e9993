package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/topology"
)

// describe returns the names of g in order, and its edges by name with any weights.
func describe(g *topology.Graph) string {
	var names, edges []string
	for v := range g.N() {
		names = append(names, g.Name(v))
	}
	for _, e := range g.Edges() {
		text := g.Name(e.U) + "~" + g.Name(e.V)
		if e.Weight != 1 {
			text += fmt.Sprintf("=%v", e.Weight)
		}
		edges = append(edges, text)
	}
	return strings.Join(names, "|") + ": " + strings.Join(edges, " ")
}

// form is a file and its description or a part of its error.
type form struct{ name, text, want string }

func checkForms(t *testing.T, o topology.ReadOptions, forms []form) {
	t.Helper()
	for _, c := range forms {
		g, err := read(c.name, c.text, o)
		if err != nil {
			t.Errorf("%s %q: %v", c.name, c.text, err)
		} else if got := describe(g); got != c.want {
			t.Errorf("%s %q:\n got %s\nwant %s", c.name, c.text, got, c.want)
		}
	}
}

func checkRefused(t rapid.TB, o topology.ReadOptions, forms []form) {
	t.Helper()
	for _, c := range forms {
		if _, err := read(c.name, c.text, o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %.80q:\n got %v\nwant %s", c.name, c.text, err, c.want)
		}
	}
}

const (
	abc      = "a|b|c: a~b b~c"
	fromZero = "0|1|2: 0~1 1~2"
	fromOne  = "1|2|3: 1~2 2~3"
	racks    = "rack 1|rack 2|rack 3: rack 1~rack 2 rack 2~rack 3"
	tuples   = "(0, 0)|(0, 1)|('r', 1): (0, 0)~(0, 1) (0, 1)~('r', 1)"
	weighted = "a|b|c: a~b=0.5 b~c"
)

func TestEdgeListForms(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, []form{
		{"MESH.EDGES", "3\n0 1\n1 2\n", fromZero},
		{"mesh.edges.txt", "3\n0\t1\n1 \t 2\n", fromZero},
		{"padded.edges", "3\n00 01\n+1 02#c\n", fromZero},
		{"mixed.edges", "3\n0\t1 1\n1\t\t2\n", fromZero},
		{"uncounted.txt", "1 2\n1 0\n", fromZero},
		{"from-one.edges", "3\n3 2\n2 1\n", fromOne},
		{"from-one.txt", "% a comment\n// another\n3 2\n2 1\n", fromOne},
		{"gaps.edges", "100 20\n20 3\n", "3|20|100: 3~20 20~100"},
		{"words.edges", "3\na b\nc b\n", abc},
		{"one.edges", "a b", "a|b: a~b"},
		{"spaces.edges", "a\u00a0b\nc\u3000b\n", abc},
		{"quoted.edges", `"rack 1" "rack 2"` + "\n" + `"rack 2" "rack 3"`, racks},
		{"networkx.edgelist", "a b {}\nb c {'color': 'red', 'width': 3}\n", abc},
		{"tuples.edgelist", "(0, 0) (0, 1) {}\n(0, 1) ('r', 1) {}\n", tuples},
		{"tuples.csv", "(0, 0),(0, 1),{}\n\"(0, 1)\",\"('r', 1)\",{}\n", tuples},
		{"commas.edges", "0, 1\n1, 2\n", fromZero},
		{"blanks.csv", "a b\nc b\n", abc},
		{"count.csv", "\"# a lab, small\",\n3,\n0,1 # first\n1,2\n,\n,\n", fromZero},
		{"header.csv", "Source,Target\na,b\nb,c\n", abc},
		{"header.txt", "from to\na b\nc b\n", abc},
		{"german.csv", "Quelle;Ziel;\r\na;b;\r\nb;c;\r\n;;\r\n", abc},
		{"sep.csv", "sep=:\na:b\nb:c\n", abc},
		{"quoted.csv", "\"source\",\"target\"\n\"a\",\"b\"\n\"b\", \"c\" \n", abc},
		{"title.csv", "Our lab,\n,\nsource,target\na,b\nb,c\n", abc},
		{"pandas.csv", ",source,target,color\n0,a,b,red\n1,b,c,\n", abc},
		{"gephi.csv", "Target,Source,Type,Id,Label,Weight\nb,a,Undirected,7,,1.0\nc,b,Undirected,8,,1.0\n", abc},
		{"racks.tsv", "rack 1\track 2\nrack 2\track 3\n", racks},
		{"racks.txt", "rack 1\track 2\nrack 2\track 3\n", racks},
		{"racks.csv", "rack 1,rack 2\nrack 2,rack 3\n", racks},
		{"hash.csv", "a,gpu #2\ngpu #2,c\n", "a|gpu #2|c: a~gpu #2 gpu #2~c"},
		{"inner.csv", "\"a,\"\"1\"\"\";b\nb;c\n", `a,"1"|b|c: a,"1"~b b~c`},
		{"apart.csv", "source,target\na,b\nc,d\n", "a|b|c|d: a~b c~d"},
	})
}

func TestBadEdgeLists(t *testing.T) {
	t.Parallel()
	checkRefused(t, topology.ReadOptions{}, []form{
		{"a.csv", "left,right\na,b\nb,c\n", "a.csv:1: left right may be a header"},
		{"a.csv", "left,right,km\na,b,1\nb,c,1\n", `a.csv:1: "left,right,km" is not an edge`},
		{"a.txt", "3 2\n1 2\n1 3\n", "a.txt:1: 3 2 may be the numbers of peers and edges"},
		{"a.txt", "Lab\na b\nc b\n", `a.txt:1: "Lab" is not an edge or a number of peers`},
		{"a.csv", "a,paris\nPARIS.,c\n", `a.csv:2: "PARIS." is almost "paris" of line 1`},
		{"a.csv", "source,target\n0,1.0\n1,2.0\n", `a.csv:3: "1" is almost "1.0" of line 2`},
		{"a.csv", "source,target\n#1,#2\na,#1\n", `a.csv:3: "#1" starts with #, but line 2 is read as a comment`},
		{"a.csv", "source,target\na,b\nsource,target\n", `a.csv:3: "source" repeats the header`},
		{"a.csv", "1,2\n2,NA\n", `a.csv:2: "NA" is a missing value`},
		{"a.edges", "0 -- 1\n2 -- 1\n", `a.edges:1: "--" is DOT's sign for an edge`},
		{"a.txt", "Lab\n", `a.txt:1: "Lab" is not an edge`},
		{"a.txt", "a b\nc\n", `a.txt:2: "c" is not an edge`},
		{"a.txt", "a b c\nb c\n", `a.txt:1: "a b c" is not an edge`},
		{"a.csv", "a,b\n,c\n", "a.csv:2: a vertex has an empty name"},
		{"a.csv", "source,target,weight\na,b,0,5\n", `a.csv:2: "a,b,0,5" is not an edge`},
		{"a.csv", "a;b;1,000\n", "a.csv:1: weight 1,000 may be 1 or 1000"},
		{"a.csv", "source,target,weight\na,b,high\n", `a.csv:2: weight "high" is not a number`},
		{"a.txt", "0 1 1\n1 0 1\n1 1 0\n", "adjacency matrices"},
		{"a.csv", ",a,b\na,0,1\nb,1,0\n", "adjacency matrices"},
		{"a.edges", "4\na b\nc b\n", `a.edges:2: "a" is not a peer: peers are 0 to 3; to use the 3 names`},
		{"a.edges", "a b\x1b[2J\n", `a.edges:1: vertex name "b\x1b[2J" has a control or invisible character`},
		{"a.edges", "a b\u202e\n", "control or invisible character"},
		{"a.edges", "a b\x81\n", "is neither UTF-8 nor Windows-1252"},
		{"a.edges", "a " + strings.Repeat("b", 300), "longer than 256 bytes"},
	})
}

func TestDOTForms(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, []form{
		{"lab.gv", "graph { a -- b -- c }", abc},
		{"LAB.DOT.TXT", "graph { a -- b -- c } // end", abc},
		{"one.dot", "graph { 3 -- 2 -- 1 }", fromOne},
		{"negative.dot", "graph { -1 -- 0 }", "-1|0: -1~0"},
		{"quoted.dot", "graph { \"rack 1\" -- \"rack \\\n2\" -- \"rack 3\" }", racks},
		{"tuples.dot", `strict graph { "(0, 0)" -- "(0, 1)"; "(0, 1)" -- "('r', 1)"; }`, tuples},
	})
	checkRefused(t, topology.ReadOptions{}, []form{
		{"a.dot", "", "a.dot:1: the DOT ends early"},
		{"a.dot", "graph {\n a -- b\n", "a.dot:2: the DOT ends early"},
		{"a.dot", "graph {\n a -- b = ]\n}", `a.dot:2: not valid DOT in "a -- b = ]"`},
		{"a.dot", "graph { 4090a -- x; 3090 -- x }", `DOT reads "4090a" as several vertices`},
		{"a.dot", "graph { gpu-1 -- cpu-2 }", "put the name in double quotes"},
		{"a.dot", "graph { 10.0.0.1 -- 10.1.0.2 }", "put the name in double quotes"},
	})
}

func TestJSONForms(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, []form{
		{"LAB.JSON", `{"Nodes":[{"ID":3},{"ID":1},{"ID":2}],` +
			`"Links":[{"Source":1,"Target":2},{"Source":3,"Target":2.0}]}`, fromOne},
		{"bare.json", `{"nodes":["a","b","c"],"edges":[["a","b"],{"from":"b","to":"c"}]}`, abc},
		{"edges.json", `{"edges":[["a","b"],["b","c",{}]]}`, abc},
		{"pairs.json", `[[0,1],[1,2]]`, fromZero},
		{"records.json", `[{"source":"a","target":"b"},{"source":"b","target":"c"}]`, abc},
		{"alone.json", `{"directed":false,"nodes":[{"id":"a"}]}`, "a: "},
		{"tuples.json", `{"nodes":[{"id":[0,0]},{"id":[0,1]},{"id":["r",1]}],` +
			`"edges":[{"source":[0,0],"target":[0,1]},{"source":[0,1],"target":["r",1]}]}`, tuples},
		{"adjacency.json", `{"graph":[],"nodes":[{"id":"a"},{"id":"b"},{"id":"c"}],` +
			`"adjacency":[[{"id":"b"}],[{"id":"a"},{"id":"c"}],[{"id":"b"}]]}`, abc},
		{"tree.json", `{"id":"a","children":[{"id":"b","children":[{"id":"c"}]}]}`, abc},
		{"lists.json", `{"2":[1],"0":[1],"1":[0,2]}`, fromZero},
		{"half.json", `{"a":["b"],"b":["c"],"c":[]}`, abc},
		{"dicts.json", `{"a":{"b":{}},"b":{"a":{},"c":{}},"c":{"b":{}}}`, abc},
		{"networkx.json", `{"multigraph":false,"elements":{"nodes":[{"data":{"id":"x","value":1,"name":"x"}},` +
			`{"data":{"id":"2","value":2}},{"data":{"id":"3","value":3}}],` +
			`"edges":[{"data":{"source":1,"target":2}},{"data":{"source":2,"target":3}}]}}`, fromOne},
		{"desktop.cyjs", `{"elements":{"nodes":[{"data":{"id":"72","SUID":72,"name":"a"}},` +
			`{"data":{"id":"70","SUID":70,"name":"b"}},{"data":{"id":"74","SUID":74,"name":"c"}}],"edges":[` +
			`{"data":{"id":"80","source":"72","target":"70"}},{"data":{"id":"81","source":"70","target":"74"}}]}}`, abc},
		{"flat.json", `[{"data":{"source":"a","target":"b"}},{"data":{"id":"a","value":9}},{"data":{"id":"b"}},` +
			`{"group":"nodes","data":{"id":"c"}},{"group":"edges","data":{"source":"b","target":"c"}}]`, abc},
		{"grouped.json", `{"nodes":[{"data":{"id":"a"}},{"data":{"id":"b"}}],` +
			`"edges":[{"data":{"source":"a","target":"b"}}]}`, "a|b: a~b"},
	})
}

func TestBadJSON(t *testing.T) {
	t.Parallel()
	const wanted = `write {"nodes": [{"id": "a"}, ...]`
	checkRefused(t, topology.ReadOptions{}, []form{
		{"a.json", "", "a.json:1: the file is empty"},
		{"a.json", "3", wanted},
		{"a.json", "{}", wanted},
		{"a.json", "[]", wanted},
		{"a.json", "[1, 2]", wanted},
		{"a.json", `{"name":"lab"}`, wanted},
		{"a.json", `{"train":{"lr":1}}`, wanted},
		{"a.json", `{"a":["b"]}`, `"a" lists a neighbour "b" that is not a key`},
		{"a.json", `{"a":["b"],"b":[],"a":[]}`, `node "a" is given twice`},
		{"a.json", `{"nodes":{"a":{}},"edges":[]}`, `"nodes" is not a list`},
		{"a.json", `{"nodes":[{"id":0},{"id":1}],"arcs":[[0,1]]}`, `if "arcs" lists the edges, rename it`},
		{"a.json", `{"nodes":[{"id":0},{"id":1}],"edges":{"0":[1]}}`, `"edges" is not a list`},
		{"a.json", `{"edges":[[0,1]],"edges":[[1,2]]}`, `has the key "edges" twice`},
		{"a.json", `{"directed":"yes","edges":[[0,1]]}`, `"directed" is neither true nor false`},
		{"a.json", `{"nodes":[{"id":0}],"adjacency":[]}`, `"adjacency" has 0 lists for 1 nodes`},
		{"a.json", `{"nodes":[0,1],"adjacency":[[0,1],[1,0]]}`, `list 0 of "adjacency"`},
		{"a.json", `[[0,1,1],[1,0,1],[1,1,0]]`, "adjacency matrices"},
		{"a.json", "[[0,1],\n[1,2],\n]", "a.json:3: not valid JSON at \"]\": remove the comma"},
		{"a.json", "{\n// lab\n}", "a.json:2: not valid JSON at \"// lab\": remove the comment"},
		{"a.json", "{'a': []}", "straight double quotes"},
		{"a.json", "[[0,1]]\n[[1,2]]", "a.json:2: not valid JSON at \"[[1,2]]\": remove what follows"},
		{"a.json", "{\n\"nodes\": [", "a.json:2: the JSON ends early"},
		{"a.json", strings.Repeat("[", 20_000), "nested too deeply"},
	})
}

var weightedForms = []form{
	{"a.edges", "a b 0.5\nb c\n", weighted},
	{"a.edges", "a b 0,5\nb c 1\n", weighted},
	{"a.edges", "a b {'color': 'red', 'weight': 0.5}\nb c {}\n", weighted},
	{"a.edges", "a b {'weight': np.float64(0.5)}\nb c {}\n", weighted},
	{"a.csv", "a;b;0,5\nb;c;1,0\n", weighted},
	{"a.csv", "a,b,\"0,5\"\nb,c,\n", weighted},
	{"a.csv", "source,target,Gewicht\na,b,0.5\nb,c,1\n", weighted},
	{"a.csv", "weight,source,target\n0.5,a,b\n,b,c\n", weighted},
	{"a.csv", "source,target\na,b,0.5\nb,c\n", weighted},
	{"a.dot", `graph { a -- b ["Weight"="0.5"]; b -- c }`, weighted},
	{"a.dot", "graph { edge [weight=0.5]; edge [color=red]; a -- b; b -- c [weight=1] }", weighted},
	{"a.dot", "graph { { edge [weight=0.5]; { a -- b } } b -- c }", weighted},
	{"a.json", `{"links":[{"source":"a","target":"b","value":0.5},{"source":"b","target":"c","weight":null}]}`, weighted},
	{"a.json", `[{"source":"a","target":"b","attributes":{"Weight":"0.5"}},["b","c"]]`, weighted},
	{"a.json", `[["a","b",0.5],["b","c",{"weight":1}]]`, weighted},
	{"a.json", `{"a":{"b":{"weight":0.5}},"b":{"c":{}},"c":{}}`, weighted},
	{"a.json", `{"a":{"b":0.5},"b":{"c":1},"c":{}}`, weighted},
	{"a.json", `{"a":{"b":{"0":{"weight":0.5}}},"b":{"c":{"0":{}}},"c":{}}`, weighted},
	{"a.json", `{"id":"a","children":[{"id":"b","weight":0.5,"children":[{"id":"c"}]}]}`, weighted},
	{"a.json", `{"nodes":["a","b","c"],"adjacency":[[{"id":"b","weight":0.5}],[{"id":"c"}],[]]}`, weighted},
	{"a.cyjs", `{"elements":[{"data":{"source":"a","target":"b","weight":0.5}},` +
		`{"data":{"source":"b","target":"c"}}]}`, weighted},
}

func TestEveryWeightIsSeen(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, weightedForms)
	g, err := read("a.edges", "a b\nc b 2\n", topology.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := g.CheckUnweighted(); err == nil || !strings.HasPrefix(err.Error(), "edge b-c has weight 2") {
		t.Errorf("error %v", err)
	}
}

func TestIgnoreWeights(t *testing.T) {
	t.Parallel()
	o := topology.ReadOptions{IgnoreWeights: true}
	for _, c := range weightedForms {
		checkForms(t, o, []form{{c.name, c.text, abc}})
	}
	checkForms(t, o, []form{{"a.dot", "graph { a -- b [weight=heavy]; b -- c [weight=2]; c -- b }", abc}})
	checkRefused(t, o, []form{
		{"a.edges", "a b 0\n", "weight 0 is not a positive number"},
		{"a.json", `{"a":{"b":false},"b":{}}`, "weight 0 is not a positive number"},
	})
}

func toUTF16(text string, bigEndian bool) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if bigEndian {
			unit = unit<<8 | unit>>8
		}
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

func TestEncodings(t *testing.T) {
	t.Parallel()
	const want = "Köln|b|c: Köln~b b~c"
	for name, text := range map[string]string{
		"a.edges": "Köln b\nc b\n",
		"a.csv":   "source;target\nKöln;b\nb;c\n",
		"a.dot":   "graph {\n// lab\nKöln -- b -- c\n}\n",
		"a.json":  "{\"Köln\": [\"b\"],\n\"b\": [\"c\"], \"c\": []}\n",
	} {
		windows := strings.ReplaceAll(text, "\n", "\r\n")
		for _, saved := range []string{
			windows, "\ufeff" + windows, toUTF16("\ufeff"+windows, false), toUTF16("\ufeff"+windows, true),
			toUTF16(windows, false), strings.ReplaceAll(text, "\n", "\r"), windows + "\x1a",
			strings.ReplaceAll(text, "ö", "\xf6"), strings.ReplaceAll(text, "ö", "o\u0308"),
		} {
			checkForms(t, topology.ReadOptions{}, []form{{name, saved, want}})
		}
	}
	checkForms(t, topology.ReadOptions{}, []form{
		{"a.edges", "# gr\xfcn \x81\nKöln b\nc b\n", want},
		{"a.dot", "graph { /* gr\xfcn \x81 */ Köln -- b -- c }", want},
	})
}

func TestOtherFormatsAreNamed(t *testing.T) {
	t.Parallel()
	checkRefused(t, topology.ReadOptions{}, []form{
		{"a.GraphML", "", "nx.read_graphml(FILE)"},
		{"a.net", "", "nx.read_pajek(FILE)"},
		{"a.xlsx", "", "save the sheet as CSV"},
		{"a.edges.gz", "", "unpack it"},
		{"a.txt", "<?xml version='1.0'?>\n<gexf>", "the file is GEXF"},
		{"a.txt", "graph [\n node [", "the file is GML"},
		{"a.json", "<!DOCTYPE html>", "the file is XML or a web page"},
		{"a.txt", "%%MatrixMarket matrix\n2 2 1\n", "the file is Matrix Market"},
		{"a.txt", "graph lab {\n a -- b }", "the file is DOT: end its name with .dot"},
		{"a.edges", `{"nodes": []}`, "the file is JSON: end its name with .json"},
		{"a.csv", "PK\x03\x04", "the file is a zip archive"},
	})
}

func TestHashInsideAName(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, []form{
		{"a.edges", "a gpu#1 # first\na gpu#2# second\n", "a|gpu#1|gpu#2: a~gpu#1 a~gpu#2"},
		{"a.edges", "1 2#first\n2 3 #second\n", fromOne},
	})
}

// These names resemble those that are refused.
func TestUnusualNamesAreKept(t *testing.T) {
	t.Parallel()
	checkForms(t, topology.ReadOptions{}, []form{
		{"regions.csv", "EU,NA\nNA,SA\n", "EU|NA|SA: EU~NA NA~SA"},
		{"versions.csv", "source,target\n1.1,1.10\n", "1.1|1.10: 1.1~1.10"},
		{"quoted.csv", "source,target\n\"#1\",\"#2\"\n# a note\n", "#1|#2: #1~#2"},
		{"flow.csv", "source,target\nsource,a\na,target\n", "source|a|target: source~a a~target"},
		{"declared.edges", "#:vertex 1\n#:vertex 1.0\n#:vertex NaN\n1 1.0\n1.0 NaN\n", "1|1.0|NaN: 1~1.0 1.0~NaN"},
		{"label.dot", `graph { 7 -- a [label="7a"] }`, "7|a: 7~a"},
		{"quoted.dot", `graph { "7a" -- 7 -- a }`, "7a|7|a: 7a~7 7~a"},
	})
}
