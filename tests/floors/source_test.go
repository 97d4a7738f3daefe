package floors

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// module is the path of this module; root is its folder, seen from here.
const (
	module = "rolekey"
	root   = "../.."
)

// source is one parsed Go file.
type source struct {
	path string // below the root
	pkg  string // the folder of path
	name string // the name in the package clause
	test bool
	file *ast.File
	code map[int]bool // the numbers of the lines that are neither blank nor only a comment
}

var fset = token.NewFileSet()

// sources parses every Go file of the tree once.
var sources = sync.OnceValues(func() ([]source, error) {
	var all []source
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); path != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "bin") {
				return fs.SkipDir
			}
			return nil
		}
		if filepath.Ext(path) != ".go" {
			return nil
		}
		s, err := parse(path)
		all = append(all, s)
		return err
	})
	return all, err
})

func parse(path string) (source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return source{}, err
	}
	file, err := parser.ParseFile(fset, path, text, parser.ParseComments)
	if err != nil {
		return source{}, err
	}
	rel, err := filepath.Rel(root, path)
	if err != nil {
		return source{}, err
	}
	return source{
		path: rel, pkg: filepath.ToSlash(filepath.Dir(rel)), name: file.Name.Name, file: file,
		test: strings.HasSuffix(path, "_test.go"), code: findCodeLines(text),
	}, nil
}

// findCodeLines returns the numbers of the lines that have a token or a part of one.
func findCodeLines(text []byte) map[int]bool {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var tokens scanner.Scanner
	tokens.Init(file, text, nil, 0)

	lines := map[int]bool{}
	for {
		pos, kind, literal := tokens.Scan()
		switch kind {
		case token.EOF:
			return lines
		case token.SEMICOLON: // the scanner inserts one at the end of a line
			continue
		}
		for i := range strings.Count(literal, "\n") + 1 {
			lines[file.Line(pos)+i] = true
		}
	}
}

// countCodeLines returns the length of a declaration without blank lines and comments.
func (s source) countCodeLines(d ast.Decl) (n int) {
	for line := fset.Position(d.Pos()).Line; line <= fset.Position(d.End()).Line; line++ {
		if s.code[line] {
			n++
		}
	}
	return n
}

func load(t *testing.T) []source {
	t.Helper()
	all, err := sources()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Fatalf("found only %d Go files", len(all))
	}
	return all
}

// in reports the packages that exist, so that a rule about a package that was
// renamed is noticed.
func in(all []source) map[string]bool {
	pkgs := map[string]bool{}
	for _, s := range all {
		pkgs[s.pkg] = true
	}
	return pkgs
}
