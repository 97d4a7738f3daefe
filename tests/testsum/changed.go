package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// builder is the package through which tests get Rolekey's programs. A test that imports it depends on
// the packages in programs, although it does not import them.
const builder = module + "/tests/harness/checkout"

var programs = []string{module + "/tools/rolekey", module + "/tools/devcluster"}

// listedPackage has the members of "go list -json" that say what a package depends on.
type listedPackage struct {
	ImportPath                string
	Dir                       string
	Deps                      []string // direct and indirect imports, without those of the tests
	TestImports, XTestImports []string // direct imports only
}

// listChangedPackages returns the packages whose tests may be affected by the differences between the
// working tree and the commit base. It must be called at the top of the tree.
func listChangedPackages(base string) ([]string, error) {
	changed, err := readOutput("git", "diff", "-z", "--name-only", "--no-renames", "--relative", "--end-of-options", base, "--")
	if err != nil {
		return nil, err
	}
	added, err := readOutput("git", "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	files := strings.FieldsFunc(string(changed)+string(added), func(r rune) bool { return r == 0 })
	if len(files) == 0 {
		return nil, nil
	}

	packages, err := listDependencies()
	if err != nil {
		return nil, err
	}
	affected := findAffected(packages, files)

	var names []string
	for _, p := range packages {
		source, err := readTestSource(p.Dir)
		if err != nil {
			return nil, err
		}
		if affected[p.ImportPath] || source.readsTree {
			names = append(names, p.ImportPath)
		}
	}
	return names, nil
}

func readOutput(program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return out, nil
}

// listDependencies returns all packages of the module.
func listDependencies() (packages []listedPackage, err error) {
	out, err := readOutput("go", "list", "-buildvcs=false", "-e", "-json=ImportPath,Dir,Deps,TestImports,XTestImports", "./...")
	if err != nil {
		return nil, err
	}

	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the list of packages: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// findAffected returns the packages that contain one of the files, and those whose code or tests depend
// on such a package. A file belongs to the nearest package above it. A test file, a page or a file in
// testdata affects only that package, and go.mod and go.sum affect all.
func findAffected(packages []listedPackage, files []string) map[string]bool {
	byName := map[string]listedPackage{}
	for _, p := range packages {
		byName[p.ImportPath] = p
	}

	affected, changed := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		name := path.Join(module, path.Dir(file))
		for name != module && byName[name].ImportPath == "" {
			name = path.Dir(name)
		}
		affected[name] = true

		isForTests := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/") || path.Ext(file) == ".rst"
		changed[name] = changed[name] || !isForTests
	}
	affectsAll := slices.Contains(files, "go.mod") || slices.Contains(files, "go.sum")

	for _, p := range packages {
		used := listUsedPackages(p, byName)
		affected[p.ImportPath] = affected[p.ImportPath] || affectsAll || slices.ContainsFunc(used, func(name string) bool { return changed[name] })
	}
	return affected
}

// listUsedPackages returns the packages whose code runs in the tests of p, some of them repeatedly.
func listUsedPackages(p listedPackage, byName map[string]listedPackage) []string {
	withDeps := func(names []string) []string {
		all := slices.Clone(names)
		for _, name := range names {
			all = append(all, byName[name].Deps...)
		}
		return all
	}

	used := withDeps(slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports))
	if slices.Contains(used, builder) {
		used = append(used, withDeps(programs)...)
	}
	return used
}
