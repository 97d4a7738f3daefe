package hints

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

//testsum:readstree

// source is the syntax of the programs. It follows a command from its string literal to the places
// where the command becomes advice, and collects the words that are printed with it. Names are
// resolved without types, so functions of the same name count as one.
type source struct {
	files   *token.FileSet
	parents map[ast.Node]ast.Node
	idents  map[string][]*ast.Ident
	texts   []ast.Expr // string literals and their concatenations, without help texts
}

// skippedFolders contain no advice, but tests, help texts and descriptions.
var skippedFolders = []string{"tests", "testing", "devcluster", "refgen", "help", "catalog", "bin", "vendor"}

func newSource() *source {
	return &source{files: token.NewFileSet(), parents: map[ast.Node]ast.Node{}, idents: map[string][]*ast.Ident{}}
}

// walkProduct calls visit with the path of each file below root that may contain advice.
func walkProduct(t *testing.T, root string, visit func(path string)) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == root:
			return err
		case d.IsDir() && (d.Name()[0] == '.' || slices.Contains(skippedFolders, d.Name())):
			return fs.SkipDir
		case !d.IsDir() && !strings.HasSuffix(path, "_test.go"):
			visit(path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (s *source) addFile(t *testing.T, name, code string) {
	t.Helper()
	file, err := parser.ParseFile(s.files, name, code, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	var textEnd token.Pos
	ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
		if len(stack) > 0 {
			s.parents[n] = stack[len(stack)-1]
		}
		if id, ok := n.(*ast.Ident); ok {
			s.idents[id.Name] = append(s.idents[id.Name], id)
		}
		if field, ok := n.(*ast.KeyValueExpr); ok && slices.Contains([]string{"Use", "Short", "Long", "Example"}, getName(field.Key)) {
			return false
		}
		if n.Pos() < textEnd {
			return true
		}
		if _, ok := literal(n); ok {
			s.texts = append(s.texts, n.(ast.Expr))
			textEnd = n.End()
		}
		return true
	})
}

// getName returns the last name in an expression such as "a" or "a.b", or "".
func getName(n ast.Node) string {
	switch n := n.(type) {
	case *ast.Ident:
		return n.Name
	case *ast.SelectorExpr:
		return n.Sel.Name
	}
	return ""
}

// findFunction returns the declaration of the function that contains n, or nil.
func (s *source) findFunction(n ast.Node) *ast.FuncDecl {
	for ; n != nil; n = s.parents[n] {
		if f, ok := n.(*ast.FuncDecl); ok {
			return f
		}
	}
	return nil
}

// findValue returns the expression that is assigned to id at the place of id, or nil.
func (s *source) findValue(id *ast.Ident) ast.Expr {
	switch p := s.parents[id].(type) {
	case *ast.AssignStmt:
		if i := slices.Index(p.Lhs, ast.Expr(id)); i >= 0 {
			return p.Rhs[min(i, len(p.Rhs)-1)]
		}
	case *ast.ValueSpec:
		if i := slices.Index(p.Names, id); i >= 0 && i < len(p.Values) {
			return p.Values[i]
		}
	}
	return nil
}

// listNamesakes returns the other occurrences of id's name that may mean the same thing: those in the
// same function if that function assigns to the name, and otherwise those in the package, or everywhere
// if the name is exported.
func (s *source) listNamesakes(id *ast.Ident) []*ast.Ident {
	function := s.findFunction(id)
	folder := filepath.Dir(s.files.File(id.Pos()).Name())
	var local, global []*ast.Ident
	for _, other := range s.idents[id.Name] {
		if function != nil && function.Pos() <= other.Pos() && other.Pos() < function.End() {
			local = append(local, other)
		}
		if id.IsExported() || filepath.Dir(s.files.File(other.Pos()).Name()) == folder {
			global = append(global, other)
		}
	}

	if slices.ContainsFunc(local, func(other *ast.Ident) bool { return s.findValue(other) != nil }) {
		return local
	}
	return slices.DeleteFunc(global, func(other *ast.Ident) bool { return s.findValue(other) != nil && s.findFunction(other) != nil })
}

// readWords returns the text of those expressions that are strings, including the values of the
// constants and variables in them. It leaves out other remedies.
func (s *source) readWords(expressions ...ast.Expr) (words string) {
	for _, e := range expressions {
		text, _ := literal(e)
		switch e := e.(type) {
		case *ast.BinaryExpr:
			text += s.readWords(e.X, e.Y)
		case *ast.KeyValueExpr:
			text = s.readWords(e.Value)
		case *ast.SelectorExpr:
			text = s.readWords(e.Sel)
		case *ast.CallExpr:
			if isTextFunction(e) {
				text = s.readWords(e.Args...)
			}
		case *ast.Ident:
			for _, other := range s.listNamesakes(e) {
				value, _ := literal(s.findValue(other))
				text += value
			}
		}
		words += text + " "
	}
	return words
}

func isTextFunction(call *ast.CallExpr) bool {
	return slices.Contains([]string{"Sprintf", "Sprint", "Join", "Or"}, getName(call.Fun))
}

// findCondition returns the call that gives the remedy n its condition, as in n.WithCondition("if"), or
// nil.
func (s *source) findCondition(n ast.Node) *ast.CallExpr {
	if method, ok := s.parents[n].(*ast.SelectorExpr); ok && strings.HasSuffix(method.Sel.Name, "Condition") {
		call, _ := s.parents[method].(*ast.CallExpr)
		return call
	}
	return nil
}

// readFirstSteps returns the conditions of the remedies before step in its list, back to the one that
// does not begin with "then".
func (s *source) readFirstSteps(step ast.Node) (words string) {
	var list []ast.Expr
	switch p := s.parents[step].(type) {
	case *ast.CallExpr:
		list = p.Args
	case *ast.CompositeLit:
		list = p.Elts
	}

	for i := slices.Index(list, step.(ast.Expr)) - 1; i >= 0; i-- {
		call, ok := list[i].(*ast.CallExpr)
		if !ok {
			break
		}
		condition := s.readWords(call.Args...)
		words += condition
		if !strings.HasPrefix(condition, "then") {
			break
		}
	}
	return words
}

// trail is what is known of a command on its way from a literal to the user.
type trail struct {
	words     string // what is printed with the command
	isRemedy  bool   // the command has been passed to a function, so only a condition adds further words
	continues bool   // the condition begins with "then"
	depth     int    // the number of variables and functions that the command has passed
}

func (t trail) addCondition(words string) trail {
	t.words += words
	t.continues = t.continues || strings.HasPrefix(words, "then")
	return t
}

// findBareUses follows the command in n. It returns the places where the command ends up without words
// that isEnough accepts.
func (s *source) findBareUses(n ast.Node, t trail, isEnough func(words string) bool) []ast.Node {
	if isEnough(t.words) {
		return nil
	}
	if call := s.findCondition(n); call != nil {
		return s.findBareUses(call, t.addCondition(s.readWords(call.Args...)), isEnough)
	}
	if t.continues && isEnough(t.words+s.readFirstSteps(n)) {
		return nil
	}

	switch p := s.parents[n].(type) {
	case *ast.BinaryExpr:
		t.words += s.readWords(p)
	case *ast.CallExpr:
		if t.isRemedy && p.Fun != n {
			return []ast.Node{n} // the remedy is complete, and is passed on
		}
		t = t.addCondition(s.readWords(p.Args...))
		if strings.HasSuffix(getName(p.Fun), "Hint") && !isEnough(t.words) {
			return []ast.Node{n}
		}
		t.isRemedy = t.isRemedy || p.Fun != n && !isTextFunction(p)
	case *ast.CompositeLit:
		if !t.isRemedy {
			t = t.addCondition(s.readWords(p.Elts...))
		}
		t.isRemedy = true
	case *ast.AssignStmt:
		return s.followName(n, p.Lhs[max(slices.Index(p.Rhs, n.(ast.Expr)), 0)], t, isEnough)
	case *ast.ValueSpec:
		return s.followName(n, p.Names[max(slices.Index(p.Values, n.(ast.Expr)), 0)], t, isEnough)
	case *ast.ReturnStmt:
		if function := s.findFunction(n); function != nil {
			return s.followName(n, function.Name, t, isEnough)
		}
		return []ast.Node{n}
	case *ast.SelectorExpr:
		t.isRemedy = t.isRemedy && p.Sel.Name != "Command" // the command is taken out of its remedy
	case *ast.KeyValueExpr, *ast.ParenExpr, *ast.UnaryExpr:
	default:
		return []ast.Node{n}
	}
	return s.findBareUses(s.parents[n], t, isEnough)
}

// followName continues findBareUses at each use of the variable or function name, whose value is n. If
// there are bare uses, it returns n too, because the condition may be missing in either place.
func (s *source) followName(n ast.Node, name ast.Expr, t trail, isEnough func(words string) bool) (bare []ast.Node) {
	id, ok := name.(*ast.Ident)
	if t.depth++; !ok || t.depth > 2 {
		return []ast.Node{n}
	}

	isUsed := false
	for _, use := range s.listNamesakes(id) {
		if _, isDeclaration := s.parents[use].(*ast.FuncDecl); !isDeclaration && s.findValue(use) == nil {
			isUsed = true
			bare = append(bare, s.findBareUses(use, t, isEnough)...)
		}
	}
	if len(bare) > 0 || !isUsed {
		return append([]ast.Node{n}, bare...)
	}
	return nil
}
