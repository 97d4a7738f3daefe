package rapi_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// sourceRoot is the top of the source tree.
const sourceRoot = "../.."

// compareEnum compares the enumeration in a schema with the values that the Go code has for the member,
// in both directions. A schema without an enumeration allows every value.
func (c *comparison) compareEnum(member string, schema *openapi3.Schema, goType reflect.Type) {
	if len(schema.Enum) == 0 {
		return
	}
	values := listValues(c.t, member, goType)
	if len(values) == 0 {
		c.report("%s has an enumeration, but %s has no constants; add the member to listValues", member, goType)
		return
	}

	for _, value := range values {
		if !slices.Contains(schema.Enum, any(value)) {
			c.report("%s lacks the value %q in its enumeration", member, value)
		}
	}
	for _, value := range schema.Enum {
		if text, ok := value.(string); !ok || !slices.Contains(values, text) {
			c.report("%s has the value %q, for which the Go code has no constant", member, value)
		}
	}
}

// listValues returns the values that a member can have. Unless the member is listed here, they are the
// constants of its type.
func listValues(t *testing.T, member string, goType reflect.Type) []string {
	if goType == reflect.TypeFor[cluster.Role]() {
		return listRoles()
	}

	switch member {
	case "ExcludedNode.reason":
		return listConstantsOf[state.Exclusion](t)
	case "Ganeti.mode":
		return append(listConstantsOf[cluster.GanetiMode](t), "")
	case "GrantState.status":
		return listConstantsBeside(t, "masterd/services/restarts", "FilesMissing")
	case "GrantValue.kind":
		return listConstantsBeside(t, "masterd/state", "ValueSecret")
	case "Node.isolation", "NodeDetails.isolation":
		return listConstantsOf[state.Isolation](t)
	case "ReturnedAccess.holder":
		return listConstantsOf[state.HolderKind](t)
	case "ReturnedAccess.kind":
		return listConstantsOf[state.ReturnedKind](t)
	case "Revocation.holder.kind": // the other kinds of holders have no SSH keys
		return []string{string(remaining.Person), string(remaining.Node), string(remaining.Cluster)}
	case "RootEntry.reason":
		return append(listConstantsOf[wire.RootReason](t), listConstantsOf[state.Exclusion](t)...)
	case "TeamChange.action":
		return listConstantsBeside(t, "masterd/rapi/wire", "TeamAdd")
	}
	return listConstants(t, goType)
}

// listRoles returns the names of all roles. The constants of cluster.Role are numbers from 0 upwards.
func listRoles() (names []string) {
	for role := cluster.Role(0); ; role++ {
		if parsed, err := cluster.ParseRole(role.String()); err != nil || parsed != role {
			return names
		}
		names = append(names, role.String())
	}
}

func listConstantsOf[T ~string](t *testing.T) []string { return listConstants(t, reflect.TypeFor[T]()) }

// listConstants returns the values of the constants that are declared with goType in its package.
func listConstants(t *testing.T, goType reflect.Type) (values []string) {
	dir, ok := strings.CutPrefix(goType.PkgPath(), "rolekey/")
	if !ok {
		return nil
	}
	for _, c := range slices.Concat(readConstants(t, dir)...) {
		if c.typeName == goType.Name() {
			values = append(values, c.value)
		}
	}
	return values
}

// listConstantsBeside returns the values of all constants in the block that declares name. dir is the
// package's folder, relative to sourceRoot.
func listConstantsBeside(t *testing.T, dir, name string) (values []string) {
	for _, block := range readConstants(t, dir) {
		if slices.ContainsFunc(block, func(c stringConstant) bool { return c.name == name }) {
			for _, c := range block {
				values = append(values, c.value)
			}
		}
	}
	return values
}

// stringConstant is a constant whose value is a string literal. typeName is empty if it is untyped.
type stringConstant struct{ name, typeName, value string }

// constantsByDir caches the results of readConstants.
var constantsByDir = map[string][][]stringConstant{}

// readConstants returns the string constants of the package in dir, with one list for each const block.
// It reads the source, because reflection cannot list constants.
func readConstants(t *testing.T, dir string) (blocks [][]stringConstant) {
	if cached, ok := constantsByDir[dir]; ok {
		return cached
	}
	paths, err := filepath.Glob(filepath.Join(sourceRoot, dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}

	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if block, ok := decl.(*ast.GenDecl); ok && block.Tok == token.CONST {
				blocks = append(blocks, readBlock(t, block))
			}
		}
	}

	constantsByDir[dir] = blocks
	return blocks
}

// readBlock returns the string constants of one const block.
func readBlock(t *testing.T, block *ast.GenDecl) (list []stringConstant) {
	for _, s := range block.Specs {
		spec, typeName := s.(*ast.ValueSpec), ""
		if ident, ok := spec.Type.(*ast.Ident); ok {
			typeName = ident.Name
		}
		for i, expr := range spec.Values {
			literal, ok := expr.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			value, err := strconv.Unquote(literal.Value)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, stringConstant{spec.Names[i].Name, typeName, value})
		}
	}
	return list
}
