package floors

import (
	"go/ast"
	"testing"
)

// TestOnlyTestsLengthenLimits: nothing in the shipped program can change its time limits.
func TestOnlyTestsLengthenLimits(t *testing.T) {
	inTests := 0
	for _, s := range load(t) {
		for n := range ast.Preorder(s.file) {
			name, ok := n.(*ast.SelectorExpr)
			if !ok || name.Sel.Name != "Set" {
				continue
			}
			if pkg, ok := name.X.(*ast.Ident); !ok || pkg.Name != "slack" {
				continue
			}
			if s.test {
				inTests++
			} else {
				t.Errorf("%s: only tests may use slack.Set", fset.Position(n.Pos()))
			}
		}
	}
	if inTests == 0 {
		t.Error("no test uses slack.Set: was it renamed?")
	}
}
