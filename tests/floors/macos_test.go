package floors

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/suite"
)

// listedPackage is what go list says of a package.
type listedPackage struct {
	ImportPath, Dir string
	Standard        bool
	GoFiles         []string
	ImportMap       map[string]string
}

type importerFunc func(path string) *types.Package

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path), nil }

// TestClientCompilesForMacOS checks types, which takes seconds; a build takes minutes. The client has no daemon.
func TestClientCompilesForMacOS(t *testing.T) {
	suite.Require(t, suite.Slow)
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Standard,GoFiles,ImportMap", module+"/tools/rolekey")
	list.Env, list.Stderr = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0"), t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // a package follows its imports
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if checked[p.ImportPath] == nil {
			checked[p.ImportPath] = checkTypes(t, p, checked)
		}
	}
	for _, daemon := range []string{"noded", "masterd"} {
		if checked[module+"/"+daemon] != nil {
			t.Errorf("the client contains %s", daemon)
		}
	}
}

func checkTypes(t *testing.T, p listedPackage, checked map[string]*types.Package) *types.Package {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	config := types.Config{
		IgnoreFuncBodies: p.Standard,
		Importer:         importerFunc(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
		Error:            func(err error) { t.Error(err) },
	}
	pkg, _ := config.Check(p.ImportPath, fset, files, nil) // config.Error has got the errors
	return pkg
}
