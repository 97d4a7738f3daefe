package floors

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"
)

// TestPropertyTestsAreSeeded: `go test` gives the same result each time, also without the Makefile.
func TestPropertyTestsAreSeeded(t *testing.T) {
	random, seeded := map[string]bool{}, map[string]bool{}
	for _, s := range load(t) {
		for _, imported := range s.file.Imports {
			switch path := imported.Path.Value; {
			case path == `"pgregory.net/rapid"` && s.test:
				random[s.pkg] = true
			case path == `"rolekey/tests/harness/seeded"`:
				seeded[s.pkg] = true
			}
		}
	}
	for pkg := range random {
		if !seeded[pkg] {
			t.Errorf("%s has property tests, and must import tests/harness/seeded", pkg)
		}
	}
	if len(random) == 0 {
		t.Error("no test imports rapid: was it replaced?")
	}
}

// TestTestsBuildTheirPrograms: bin/ has what make built last, which may be older than the source.
func TestTestsBuildTheirPrograms(t *testing.T) {
	pathIntoBin := regexp.MustCompile(`^"(\.\./)+bin("|/(rolekey|noded|masterd|devcluster|gnt-|packages|"))`)
	for _, s := range load(t) {
		for n := range ast.Preorder(s.file) {
			if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && pathIntoBin.MatchString(text.Value) {
				t.Errorf("%s: get the programs from tests/harness/checkout", fset.Position(n.Pos()))
			}
		}
	}
}
