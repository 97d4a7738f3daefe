package stored

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// source is a type-checked package. The tests read the source code because most stored types are
// unexported, so reflection cannot reach them.
type source struct {
	*types.Package
	info  *types.Info
	files []*ast.File
}

// listedPackage is a package as "go list" describes it.
type listedPackage struct {
	ImportPath string
	Dir        string
	Export     string // file with the compiled package
	GoFiles    []string
	DepOnly    bool // no pattern matches the package
}

// loadSources returns the packages that match the patterns, by import path.
func loadSources(t *testing.T, patterns ...string) map[string]*source {
	t.Helper()
	packages := listPackages(t, patterns)
	fset := token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(packages[path].Export)
	})}

	sources := map[string]*source{}
	for path, p := range packages {
		if p.DepOnly {
			continue
		}

		s := &source{info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			s.files = append(s.files, file)
		}

		var err error
		if s.Package, err = config.Check(path, fset, s.files, s.info); err != nil {
			t.Fatal(err)
		}
		sources[path] = s
	}
	return sources
}

// listPackages compiles the packages that match the patterns, and returns them and their dependencies
// by import path.
func listPackages(t *testing.T, patterns []string) map[string]listedPackage {
	t.Helper()
	var stderr bytes.Buffer
	args := []string{"list", "-buildvcs=false", "-trimpath", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles,DepOnly"}
	cmd := exec.Command("go", append(args, patterns...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as make builds, so that nothing is compiled twice
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}

	packages := map[string]listedPackage{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p

		// "go test" caches a result until a file changes that the test itself has looked at.
		if strings.HasPrefix(p.ImportPath, "rolekey/") {
			if _, err := os.ReadDir(p.Dir); err != nil {
				t.Fatal(err)
			}
		}
	}
	return packages
}

// findAll returns the syntax nodes of type T in the package, in the order of the source.
func findAll[T ast.Node](s *source) (found []T) {
	for _, file := range s.files {
		for n := range ast.Preorder(file) {
			if match, ok := n.(T); ok {
				found = append(found, match)
			}
		}
	}
	return found
}

// hasName reports whether t is a named type with this name, or an instance of such a generic type.
func hasName(t types.Type, name string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Pkg() != nil && named.Obj().Pkg().Path()+"."+named.Obj().Name() == name
}

func hasMethod(t types.Type, name string) bool {
	return types.NewMethodSet(types.NewPointer(t)).Lookup(nil, name) != nil
}
