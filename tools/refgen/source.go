package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// source holds the parsed Go files of the repository, excluding tests, indexed by directory.
type source map[string][]*ast.File

func parseSource(tree fs.FS) (source, error) {
	src, positions := source{}, token.NewFileSet()
	return src, fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (d.Name()[0] == '.' || slices.Contains([]string{"tests", "testing", "testdata", "vendor"}, d.Name())):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(positions, name, text, parser.ParseComments|parser.SkipObjectResolution)
		src[path.Dir(name)] = append(src[path.Dir(name)], file)
		return err
	})
}

// listNodes returns the syntax nodes of one type in the files.
func listNodes[T ast.Node](files []*ast.File) (all []T) {
	for _, file := range files {
		for n := range ast.Preorder(file) {
			if found, ok := n.(T); ok {
				all = append(all, found)
			}
		}
	}
	return all
}

// value is a declared constant or variable.
type value struct {
	name, typeName string
	expr           ast.Expr
	comment        string
	group          string // doc comment of the enclosing const or var block, used as a heading
}

func (s source) listValues(dir string) (all []value) {
	for _, block := range listNodes[*ast.GenDecl](s[dir]) {
		for _, spec := range block.Specs {
			if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) == 1 {
				all = append(all, value{v.Names[0].Name, types.ExprString(v.Type), v.Values[0], v.Doc.Text(), strings.TrimRight(block.Doc.Text(), ".\n")})
			}
		}
	}
	return all
}

// listConstants returns the string constants of a type, with their comments, sorted by value.
func (s source) listConstants(dir, typeName string) (all []entry) {
	for _, v := range s.listValues(dir) {
		if v.typeName == typeName {
			all = append(all, entry{readString(v.expr), v.comment})
		}
	}
	return sortEntries(all)
}

// listFields returns the name and doc comment of each tagged field of the struct typeName in dir. The
// name is taken from the struct tag tagKey. Fields of a nested struct from the same package, or from a
// direct subpackage, are named OUTER.INNER.
func (s source) listFields(dir, typeName, tagKey string) (all []entry) {
	for _, t := range listNodes[*ast.TypeSpec](s[dir]) {
		declared, ok := t.Type.(*ast.StructType)
		if !ok || t.Name.Name != typeName {
			continue
		}

		for _, f := range declared.Fields.List {
			if f.Tag == nil {
				continue
			}

			name, _, _ := strings.Cut(reflect.StructTag(readString(f.Tag)).Get(tagKey), ",")
			subdir, inner := path.Split(strings.Replace(types.ExprString(f.Type), ".", "/", 1))
			nested := s.listFields(path.Join(dir, subdir), inner, tagKey)
			for _, e := range nested {
				all = append(all, entry{name + "." + e.name, e.text})
			}
			if nested == nil {
				all = append(all, entry{name, f.Doc.Text()})
			}
		}
	}
	return all
}

// readString returns the value of a string literal or a concatenation of string literals, and "" for
// any other expression.
func readString(e ast.Expr) (text string) {
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		if left, right := readString(sum.X), readString(sum.Y); left != "" && right != "" {
			return left + right
		}
	}
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value) // cannot fail: the parser has validated the literal
	}
	return text
}

// readName returns the last name in x or x.y, and "" for any other expression.
func readName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func sortEntries(all []entry) []entry {
	slices.SortFunc(all, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	return all
}
