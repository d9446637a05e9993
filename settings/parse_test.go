package settings

import (
	"strings"
	"testing"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// flowOf formats a node of the library's parser like Tree.String.
func flowOf(n ast.Node) string {
	var parts []string
	switch n := n.(type) {
	case *ast.MappingNode:
		for _, v := range n.Values {
			parts = append(parts, flowOf(v.Key)+": "+flowOf(v.Value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case *ast.SequenceNode:
		for _, v := range n.Values {
			parts = append(parts, flowOf(v))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case *ast.MappingKeyNode:
		return flowOf(n.Value)
	case *ast.LiteralNode:
		return n.Value.Value
	case *ast.NullNode, nil:
		return ""
	}
	return n.GetToken().Value
}

var layouts = []string{
	"a:\n  b: 1\n  c:\n    - x\n    - y: 2\n      z: [3, 4]\nd: {e: f, g: [h]}\n",
	"a:\n- b\n- - c\n  - d\n-\n- e:\n  f: 1\n-\n  g: 2\nh:\ni: ~\n",
	"%YAML 1.2\n---\n# c\na: 1 # d\n\n\"b\": 'x y'\n...\n",
	"a: |\n  x\n  y\nb: >- # c\n  z\nc: long\n  text\nd:\n  \"below\"\ne:\n  [1,\n   2,]\n",
	"{\n\t\"a\": {\"b\":1,\"c\":[0,1]},\n\t\"d\": null\n}\n",
	"a: [b: 1, {c}, {d: , e: 2}, h:1, ::1]\nf: {g:1, i: 10.0.0.1:77}\nj:\n[k]\n",
	"  a:\t1\n  b:   x  \n  c:\n  - d: 1   \n    e: 2\n",
}

func TestParserAgreesWithTheLibrary(t *testing.T) {
	t.Parallel()
	for _, text := range layouts {
		file, err := parser.ParseBytes([]byte(text), 0)
		if err != nil {
			t.Fatal(err)
		}
		var p sourceParser
		got, want := Tree{p.file(File{Text: []byte(text)}, 0)}, flowOf(file.Docs[len(file.Docs)-1].Body)
		if got.String() != want || p.problems != nil {
			t.Errorf("%q:\ngot  %s %v\nwant %s", text, got, p.problems, want)
		}
	}
}
