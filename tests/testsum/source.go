package main

import (
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// mode says how the tests of a package run. The package chooses one with a comment in any of its
// test files, such as
//
//	//testsum:alone it starts real daemons
//
// A mode never decides whether a test runs.
type mode string

const (
	// ordinary is the default mode. Such packages run concurrently, and use the race detector except in
	// the quick suite.
	ordinary mode = ""
	// noRace packages run concurrently with other packages, but never with the race detector.
	noRace mode = "norace"
	// split is the mode that divides a package's tests among several single-threaded processes, without
	// the race detector. It is for tests that run in virtual time, where waking a second thread costs
	// more than it gains. Such tests do not mind waiting, so except in the quick suite they run in the
	// background from the start to the end, and use the processors while the other tests wait.
	split mode = "split"
	// alone is the mode for packages that start real daemons. The daemons' timeouts could expire under
	// the load of other tests. So these packages run after those of the default mode and of
	// "norace", and without the race detector.
	alone mode = "alone"
	// long is like the mode "alone", but for packages that take several minutes. These packages start
	// before those in the mode "alone" and are split into parts, so that the suite does not end up
	// waiting for a single package.
	long mode = "long"
)

const modePrefix = "//testsum:"

// noQuickComment is the directive that marks a package as having no tests in the quick suite. That
// suite saves time by not building the package.
const noQuickComment = modePrefix + "noquick"

// readsTreeComment is the directive that marks a package whose tests read files all over the tree. Any
// change may affect them, whatever they import.
const readsTreeComment = modePrefix + "readstree"

// testSource is what the test files of one directory declare.
type testSource struct {
	mode      mode
	noQuick   bool
	readsTree bool
	tests     []string // tests, fuzz targets, and examples with output
}

// testName matches the functions that go test runs, and TestMain.
var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// readTestSource reads all test files of a directory, even those that a build constraint excludes.
func readTestSource(dir string) (source testSource, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return source, err
	}

	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return source, err
		}
		if err := source.readComments(file); err != nil {
			return source, fmt.Errorf("%s: %w", path, err)
		}
		source.tests = append(source.tests, listTests(file)...)
	}
	return source, nil
}

func (s *testSource) readComments(file *ast.File) error {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if comment.Text == noQuickComment {
				s.noQuick = true
				continue
			}
			if comment.Text == readsTreeComment {
				s.readsTree = true
				continue
			}

			directive, found := strings.CutPrefix(comment.Text, modePrefix)
			if !found {
				continue
			}
			if s.mode != ordinary {
				return fmt.Errorf("the package has more than one %s comment", modePrefix)
			}
			name, reason, _ := strings.Cut(directive, " ")
			s.mode = mode(name)
			if known := []mode{noRace, split, alone, long}; !slices.Contains(known, s.mode) || reason == "" {
				return fmt.Errorf("%s: want one of %v, and a reason", comment.Text, known)
			}
		}
	}
	return nil
}

func listTests(file *ast.File) (names []string) {
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil {
			continue
		}
		if name := f.Name.Name; testName.MatchString(name) && name != "TestMain" {
			names = append(names, name)
		}
	}

	for _, example := range doc.Examples(file) {
		if example.Output != "" || example.EmptyOutput {
			names = append(names, "Example"+example.Name)
		}
	}
	return names
}
