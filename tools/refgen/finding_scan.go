package main

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
)

const codeType = "finding.Code"

var codeSyntax = regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)

// findReportedCodes returns the set of string literals that src uses as finding codes. It recognizes
// them by syntax alone, because type-checking the whole module would make this package's test slow.
func findReportedCodes(src source) map[string]bool {
	functions, codes := map[string]int{}, map[string]bool{}
	files := slices.Concat(slices.Collect(maps.Values(src))...)
	for _, f := range listNodes[*ast.FuncDecl](files) {
		recordCodeParameter(functions, f.Name.Name, f.Type)
	}

	for _, e := range src.listConstants("internal/report/finding", "Code") {
		codes[e.name] = true
	}

	for _, file := range files {
		parameters := maps.Clone(functions) // copy, so that closures are recognized only in their own file
		for n := range ast.Preorder(file) {
			if a, ok := n.(*ast.AssignStmt); ok {
				if closure, ok := a.Rhs[0].(*ast.FuncLit); ok {
					recordCodeParameter(parameters, readName(a.Lhs[0]), closure.Type)
				}
			}

			if code := readString(selectCode(n, parameters)); codeSyntax.MatchString(code) {
				codes[code] = true
			}
		}
	}
	return codes
}

// selectCode returns the expression within the syntax node n that may be a finding code, or nil.
// parameters maps function names to the index of their finding.Code parameter.
func selectCode(n ast.Node, parameters map[string]int) ast.Expr {
	switch n := n.(type) {
	case *ast.ValueSpec: // const c finding.Code = "x"
		if len(n.Values) > 0 && types.ExprString(n.Type) == codeType {
			return n.Values[0]
		}
	case *ast.KeyValueExpr: // Code: "x"
		if readName(n.Key) == "Code" {
			return n.Value
		}
	case *ast.AssignStmt: // f.Code = "x"
		if readName(n.Lhs[0]) == "Code" {
			return n.Rhs[0]
		}
	case *ast.CompositeLit: // {"x", finding.Error}
		if len(n.Elts) > 1 && slices.Contains([]string{"finding.Error", "finding.Warning", "finding.Unknown"}, types.ExprString(n.Elts[1])) {
			return n.Elts[0]
		}
	case *ast.CallExpr: // report("x")
		if i, ok := parameters[readName(n.Fun)]; ok && i < len(n.Args) {
			return n.Args[i]
		}
	}
	return nil
}

// recordCodeParameter looks for a parameter of type finding.Code in the given function. If there is
// one, the parameter's index is stored in positions[name].
func recordCodeParameter(positions map[string]int, name string, function *ast.FuncType) {
	position := 0
	for _, field := range function.Params.List {
		if types.ExprString(field.Type) == codeType {
			positions[name] = position
		}
		position += len(field.Names)
	}
}
