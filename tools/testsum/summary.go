package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
)

// event is one line of `go test -json` (go doc test2json, go help buildjson).
type event struct {
	Action      string
	Package     string
	ImportPath  string // only in build events
	FailedBuild string // the ImportPath that a failed package waited for
	Test        string
	Elapsed     float64
	Output      string
}

// summary is the sum of all runs.
type summary struct {
	mu                      sync.Mutex
	out                     io.Writer
	skips                   *skipList
	passed, failed, skipped int
	failures                []string // names of failed tests, which end prints
	slowest                 []timing
}

// input collects the events of one run. Two runs may test the same package.
type input struct {
	*summary
	packages map[string]*pkg
	builds   map[string]*strings.Builder
}

// pkg is a package whose tests are running.
type pkg struct {
	output strings.Builder // output that belongs to no test
	tests  map[string]*test
	order  []string
}

type test struct {
	output  strings.Builder
	verdict string // pass, fail, skip, or nothing yet
	parent  bool   // it has subtests
	failed  bool   // a subtest failed
}

func (s *summary) open() *input {
	return &input{s, map[string]*pkg{}, map[string]*strings.Builder{}}
}

func (s *summary) printf(format string, args ...any) { fmt.Fprintf(s.out, format, args...) }

// line processes one line. It prints lines that are not events, such as messages of the go
// command.
func (s *input) line(b []byte) {
	var e event
	if err := json.Unmarshal(b, &e); err != nil || e.Action == "" {
		s.printf("%s", b)
		return
	}
	switch {
	case strings.HasPrefix(e.Action, "build-"):
		s.build(e)
	case e.Test != "":
		s.pkg(e.Package).test(e)
		s.timed(e)
	case e.Action == "output":
		s.pkg(e.Package).output.WriteString(e.Output)
	case e.Action == "pass" || e.Action == "fail" || e.Action == "skip":
		s.finish(e)
	}
}

func (s *input) pkg(name string) *pkg {
	p := s.packages[name]
	if p == nil {
		p = &pkg{tests: map[string]*test{}}
		s.packages[name] = p
	}
	return p
}

func (s *input) build(e event) {
	b := s.builds[e.ImportPath]
	if b == nil {
		b = &strings.Builder{}
		s.builds[e.ImportPath] = b
	}
	b.WriteString(e.Output)
}

func (p *pkg) test(e event) {
	t := p.tests[e.Test]
	if t == nil {
		t = &test{}
		p.tests[e.Test] = t
		p.order = append(p.order, e.Test)
	}
	switch e.Action {
	case "output":
		t.output.WriteString(e.Output)
	case "pass", "fail", "skip":
		t.verdict = e.Action
	}
}

// finish counts the tests of a package that ended and prints its line.
func (s *input) finish(e event) {
	p := s.pkg(e.Package)
	delete(s.packages, e.Package)
	p.linkParents()
	failed := 0
	for _, name := range p.order {
		failed += s.count(e.Package, name, p.tests[name])
	}
	if e.Action == "skip" && len(p.order) == 0 {
		return // no test files
	}
	if e.Action == "fail" && failed == 0 {
		s.failed++
		s.failures = append(s.failures, e.Package)
	}
	if e.Action == "fail" {
		s.printBuild(e.FailedBuild)
		s.printf("%s", p.output.String())
	}
	s.printf("%-4s %s (%d tests, %v)\n", strings.ToUpper(e.Action), e.Package, len(p.order), seconds(e.Elapsed))
}

// printBuild prints a build's errors only once, even if several packages depend on it.
func (s *input) printBuild(importPath string) {
	if b := s.builds[importPath]; b != nil {
		s.printf("%s", b.String())
		delete(s.builds, importPath)
	}
}

// linkParents marks tests that have subtests, or failed subtests.
func (p *pkg) linkParents() {
	for name, t := range p.tests {
		for i := range len(name) {
			if name[i] != '/' {
				continue
			}
			if parent := p.tests[name[:i]]; parent != nil {
				parent.parent = true
				parent.failed = parent.failed || t.verdict == "fail" || t.verdict == ""
			}
		}
	}
}

// count adds a test to the totals, and returns 1 if it failed. A test without a result was
// running when its process died.
func (s *summary) count(pkgName, name string, t *test) int {
	bad := t.verdict == "fail" || t.verdict == ""
	if bad {
		s.printf("--- %s %s\n%s", pkgName, name, indent(t.output.String()))
	}
	switch {
	case bad && !t.failed:
		s.failed++
		s.failures = append(s.failures, pkgName+" "+name)
		return 1
	case t.verdict == "skip" && !s.skips.allowsSkip(pkgName, name, t.output.String()):
		s.failed++
		s.failures = append(s.failures, pkgName+" "+name+" (skipped)")
		s.printf("--- %s %s\n%s    %s does not allow this skip\n", pkgName, name, indent(t.output.String()), s.skips.path)
		return 1
	case t.parent || bad:
		return 0
	case t.verdict == "skip":
		s.skipped++
		s.printf("--- %s %s\n%s", pkgName, name, indent(t.output.String()))
	default:
		s.passed++
	}
	return 0
}

func indent(s string) string {
	if s == "" {
		return ""
	}
	return "    " + strings.ReplaceAll(strings.TrimSuffix(s, "\n"), "\n", "\n    ") + "\n"
}

// close counts what has not ended as failed.
func (s *input) close() {
	for _, name := range slices.Sorted(maps.Keys(s.packages)) {
		s.finish(event{Action: "fail", Package: name})
	}
	for _, b := range s.builds { // of packages that no test package waits for
		s.printf("%s", b.String())
	}
}

// end prints the totals and reports whether all tests succeeded.
func (s *summary) end() bool {
	s.printSlowest()
	if len(s.failures) > 0 {
		s.printf("\nfailed:\n  %s\n", strings.Join(s.failures, "\n  "))
	}
	if s.passed+s.failed+s.skipped == 0 {
		s.printf("no test ran\n")
		s.failed++
	}
	s.printf("%d passed, %d failed, %d skipped\n", s.passed, s.failed, s.skipped)
	return s.failed == 0
}
