package compat

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/starling-ml/starling/"

// TestGoAPI checks that the public packages have all released features, and no other name unless it is listed. The
// record is text, like api/go1.txt of Go itself, because the export data of apidiff is readable only by some versions
// of golang.org/x/tools.
func TestGoAPI(t *testing.T) {
	t.Parallel()
	var released []string
	for _, line := range lines(recorded(t, "api.txt")) {
		released = append(released, strings.TrimPrefix(line, "internal/")) // the first release had package settings there
	}
	api, aliases := moduleAPI(t, publicPackages(t))
	for _, problem := range unlisted(api, released, lines(read(t, unreleasedFile))) {
		t.Error(problem)
	}
	current := map[string]bool{}
	for _, line := range api {
		current[resolve(line, aliases)] = true
	}
	for _, line := range released {
		if !current[resolve(line, aliases)] {
			t.Errorf("released, but missing or changed: %s", line)
		}
	}
}

var qualifiedName = regexp.MustCompile(`\w+\.\w+`)

// resolve replaces the aliases in a feature by the types they denote. A released type may move to another package
// if it leaves an alias behind.
func resolve(line string, aliases map[string]string) string {
	name, feature, _ := strings.Cut(line, " ")
	return name + " " + qualifiedName.ReplaceAllStringFunc(feature, func(s string) string {
		return cmp.Or(aliases[s], s)
	})
}

// moduleAPI lists the features and the aliases of some packages, and of those of this module that they import.
func moduleAPI(t *testing.T, paths []string) (api []string, aliases map[string]string) {
	t.Helper()
	// Clients could not name the type of State.Stake.
	aliases = map[string]string{"consensus.participation": "protocol.Participation"}
	files := map[string]string{}
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
	list := command(t, root, "go", append(args, paths...)...)
	for _, line := range lines(output(t, list)) {
		path, file, _ := strings.Cut(line, " ")
		files[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	for path := range files {
		short, ours := strings.CutPrefix(path, module)
		if !ours {
			continue
		}
		p, err := packages.Import(path)
		check(t, err)
		for _, o := range exported(p) {
			if name, ok := o.(*types.TypeName); ok && name.IsAlias() {
				aliases[p.Name()+"."+o.Name()] = typeString(types.Unalias(o.Type()))
			}
			for _, feature := range features(o) {
				api = append(api, short+"."+o.Name()+" "+feature)
			}
		}
	}
	return api, aliases
}

func exported(p *types.Package) (objects []types.Object) {
	for _, name := range p.Scope().Names() {
		if token.IsExported(name) {
			objects = append(objects, p.Scope().Lookup(name))
		}
	}
	return objects
}

// features lists what client code can rely on in a declaration.
func features(o types.Object) []string {
	switch o := o.(type) {
	case *types.Const:
		return []string{"const " + typeString(o.Type()) + " = " + o.Val().ExactString()}
	case *types.Var:
		return []string{"var " + typeString(o.Type())}
	case *types.Func:
		return []string{typeString(o.Type())}
	}
	found := append(structure(o.Type()), methods(o.Type(), o.Pkg())...)
	for _, feature := range methods(types.NewPointer(o.Type()), o.Pkg()) {
		if !slices.Contains(found, feature) {
			found = append(found, "pointer "+feature)
		}
	}
	return found
}

// structure describes the underlying type.
func structure(t types.Type) (found []string) {
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for field := range u.Fields() {
			if field.Exported() {
				found = append(found, "field "+field.Name()+" "+typeString(field.Type()))
			}
		}
		if types.Comparable(t) {
			found = append(found, "comparable")
		}
		return append(found, "struct")
	case *types.Interface:
		for method := range u.Methods() {
			if !method.Exported() {
				return []string{"sealed interface"}
			}
			found = append(found, method.Name())
		}
		return []string{fmt.Sprint("interface ", found)} // one line: a new method breaks implementations
	default:
		return []string{"type " + typeString(u)}
	}
}

// methods lists the exported methods of a type and the interfaces of p that it implements.
func methods(t types.Type, p *types.Package) (found []string) {
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			found = append(found, "method "+method.Obj().Name()+" "+typeString(method.Type()))
		}
	}
	for _, o := range exported(p) {
		_, isType := o.(*types.TypeName)
		if i, ok := o.Type().Underlying().(*types.Interface); ok && isType && o.Type() != t && types.Implements(t, i) {
			found = append(found, "implements "+o.Name())
		}
	}
	return found
}

// typeString formats a type without the names of parameters and results.
func typeString(t types.Type) string {
	signature, ok := t.(*types.Signature)
	if !ok {
		return types.TypeString(t, (*types.Package).Name)
	}
	var generic string
	for param := range signature.TypeParams().TypeParams() {
		generic += "[" + param.String() + " " + typeString(param.Constraint()) + "]"
	}
	return "func" + generic + tupleString(signature.Params(), signature.Variadic()) +
		" " + tupleString(signature.Results(), false)
}

func tupleString(tuple *types.Tuple, variadic bool) string {
	var names []string
	for v := range tuple.Variables() {
		names = append(names, typeString(v.Type()))
	}
	if last := len(names) - 1; variadic {
		names[last] = strings.Replace(names[last], "[]", "...", 1)
	}
	return "(" + strings.Join(names, ", ") + ")"
}
