package floors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// checkImport returns the rule that forbids one package to import another, or nil.
// inTest says that the import is in a _test.go file.
func checkImport(from, to string, inTest bool) error {
	if inTest && to == "tests/harness/vcluster" && findFolder(from) == "tools" {
		return nil // the tests of a command may run it against a whole cluster
	}

	forTests := inTest || isTestSupport(from)
	if isTestSupport(to) && !forTests && !matchesAny(from, developerTools) {
		return errors.New("the shipped program must not contain support for tests")
	}
	if err := checkFloors(findFolder(from), findFolder(to), inTest); err != nil {
		return err
	}
	if err := checkLayers(from, to); err != nil {
		return err
	}
	if forTests {
		return nil
	}

	isOfDaemon := matchesAny(to, []string{"masterd/...", "noded/..."})
	if findFolder(from) == "tools" && isOfDaemon && !slices.Contains(openToCommands, to) {
		return errors.New("it is not open to commands, which must ask the daemon")
	}

	return checkRestrictions(from, to)
}

// checkFloors checks an import between two top folders.
func checkFloors(from, to string, inTest bool) error {
	for _, folder := range []string{from, to} {
		if _, ok := floors[folder]; !ok {
			return fmt.Errorf("the folder %s belongs to no floor", folder)
		}
	}
	switch {
	case from == to, from == "internal" && to == "cluster":
		return nil
	case floors[to] > floors[from]:
		return fmt.Errorf("%s is on a higher floor than %s", to, from)
	case floors[to] == floors[from] && !inTest:
		return fmt.Errorf("%s and %s are on the same floor, and must stay independent", from, to)
	}
	return nil
}

// checkLayers checks an import within a top folder. Support for tests belongs to no layer.
func checkLayers(from, to string) error {
	if findFolder(from) != findFolder(to) || isTestSupport(from) || isTestSupport(to) {
		return nil
	}
	stack := layers[findFolder(from)]
	if own, other := findLayer(stack, from), findLayer(stack, to); other < own {
		return fmt.Errorf("the layer %s is below %s: %s", stack[own].name, stack[other].name, stack[own].why)
	}
	return nil
}

func checkRestrictions(from, to string) error {
	for _, r := range restrictions {
		isAllowed := matchesAny(from, r.importers) || matchesAny(from, r.packages)
		if matchesAny(to, r.packages) && !isAllowed {
			return fmt.Errorf("it is restricted to %s: %s", strings.Join(r.importers, ", "), r.why)
		}
	}
	return nil
}

// findLayer returns the index of the layer that names a package, or else of the one with the
// longest matching pattern. It returns 0 for a folder without layers.
func findLayer(stack []layer, pkg string) int {
	found, longest := 0, 0
	for i, l := range stack {
		for _, pattern := range l.packages {
			if pattern == pkg {
				return i
			}
			if matchesPattern(pkg, pattern) && len(pattern) > longest {
				found, longest = i, len(pattern)
			}
		}
	}
	return found
}

// findFolder returns the top folder whose rules apply to a package.
func findFolder(pkg string) string {
	if slices.Contains(basicTestSupport, pkg) {
		return "internal"
	}

	folder, _, _ := strings.Cut(pkg, "/")
	return folder
}

func isTestSupport(pkg string) bool {
	return strings.HasSuffix(pkg, "test") || matchesPattern(pkg, "tests/...")
}

func matchesPattern(pkg, pattern string) bool {
	base, isTree := strings.CutSuffix(pattern, "/...")
	return pkg == base || isTree && strings.HasPrefix(pkg, base+"/")
}

func matchesAny(pkg string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matchesPattern(pkg, pattern) })
}
