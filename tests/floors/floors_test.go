package floors

import (
	"go/ast"
	"path"
	"strconv"
	"strings"
	"testing"
)

//testsum:norace these tests check texts and scripts
//testsum:readstree

func TestImportsPointDown(t *testing.T) {
	for _, s := range load(t) {
		for _, to := range imports(s) {
			to, ours := strings.CutPrefix(to, module+"/")
			if !ours {
				continue
			}
			if err := checkImport(s.pkg, to, s.test); err != nil {
				t.Errorf("%s imports %s: %v (see tests/floors/rules.go)", s.path, to, err)
			}
		}
	}
}

func imports(s source) []string {
	var paths []string
	for _, spec := range s.file.Imports {
		p, err := strconv.Unquote(spec.Path.Value)
		if err == nil { // the parser has seen to it
			paths = append(paths, p)
		}
	}
	return paths
}

func TestPurePackages(t *testing.T) {
	all := load(t)
	pkgs := in(all)
	for pkg := range pure {
		if !pkgs[pkg] {
			t.Errorf("the pure package %s does not exist", pkg)
		}
	}
	for _, s := range all {
		why, ok := pure[s.pkg]
		if !ok || s.test {
			continue
		}
		for _, p := range imports(s) {
			if impureImports[p] {
				t.Errorf("%s imports %s, but %s is pure: %s", s.path, p, s.pkg, why)
			}
		}
		for _, c := range calls(s) {
			if impureCalls[c.name] {
				t.Errorf("%s:%d calls %s, but %s is pure: %s", s.path, c.line, c.name, s.pkg, why)
			}
		}
	}
}

func TestPackagesApart(t *testing.T) {
	all := load(t)
	pkgs := in(all)
	for pkg := range apart {
		if !pkgs[pkg] {
			t.Errorf("the package %s does not exist", pkg)
		}
	}
	for _, s := range all {
		for _, p := range imports(s) {
			if why, ok := apart[s.pkg]; ok && strings.HasPrefix(p, module+"/") {
				t.Errorf("%s imports %s, but %s stands apart: %s", s.path, p, s.pkg, why)
			}
		}
	}
}

// call is the use of a name of another package, such as time.Sleep.
type call struct {
	name string
	line int
}

func calls(s source) []call {
	local := map[string]string{}
	for _, spec := range s.file.Imports {
		p, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue // the parser has seen to it
		}
		if spec.Name != nil {
			local[spec.Name.Name] = p
		} else {
			local[path.Base(p)] = p
		}
	}
	var found []call
	ast.Inspect(s.file, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if id, ok := sel.X.(*ast.Ident); ok && local[id.Name] != "" {
			found = append(found, call{local[id.Name] + "." + sel.Sel.Name, fset.Position(sel.Pos()).Line})
		}
		return true
	})
	return found
}
