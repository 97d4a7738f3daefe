package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/tests/harness/suite"
)

// event is one line of `go test -json` (go doc test2json, go help buildjson).
type event struct {
	Action      string
	Package     string
	ImportPath  string // only in build events
	FailedBuild string // ImportPath of the failed build that made this package fail
	Test        string
	Elapsed     float64
	Output      string
	Key, Value  string // the test attribute in an "attr" event
}

// summary accumulates the results of all runs of go test.
type summary struct {
	mu                      sync.Mutex
	out                     io.Writer
	skips                   *skipList
	passed, failed, skipped int
	unbuilt                 int      // number of tests skipped because their package has noQuickComment
	failures                []string // names of the failed tests, for the final report
	slowest                 []timing
	results                 []result
	skipsByReason           map[string][]string // skip message -> tests that were skipped with it
	sshNotice               string              // warning that sshd is missing; empty if it was found

	// The following fields are set only if the run records its progress.
	progress    *progress
	allPackages []string // of the whole tree
	resumed     int      // number of selected packages that had passed in an earlier run
}

// expectRuns calls progress.expectRuns. It is safe for concurrent use.
func (s *summary) expectRuns(name string, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.expectRuns(name, n)
}

// input collects the events from one run of go test. Each run is collected separately, because two runs
// may test the same package.
type input struct {
	*summary
	packages  map[string]*pkg
	builds    map[string]*strings.Builder
	anyFailed bool // a package of this run has failed

	inBackground bool // see batch.inBackground
}

// pkg is a package whose tests are running.
type pkg struct {
	output strings.Builder // output that belongs to no test
	tests  map[string]*test
	order  []string
}

type test struct {
	output    strings.Builder
	verdict   outcome // passed, failed or skipped; empty while the test is running
	elsewhere outcome // set if another run covers the test: postponed, or a suite's name
	took      time.Duration
	parent    bool // the test has subtests
	failed    bool // a subtest failed
}

// readEvents adds the JSON output of one run of go test to the summary, and reports whether any package
// in that run failed. It prints each package's result as soon as the package finishes. It is safe for
// concurrent use.
func (s *summary) readEvents(events io.Reader, inBackground bool) (anyFailed bool, err error) {
	in := &input{summary: s, packages: map[string]*pkg{}, builds: map[string]*strings.Builder{}, inBackground: inBackground}
	for r := bufio.NewReader(events); err == nil; {
		var line []byte
		line, err = r.ReadBytes('\n')

		s.mu.Lock()
		in.line(line)
		if err != nil {
			in.close()
		}
		s.mu.Unlock()
	}

	if err != io.EOF {
		return in.anyFailed, fmt.Errorf("read test output: %w", err)
	}
	return in.anyFailed, nil
}

// listPostponed returns, by package, the tests that need a run without the race detector.
func (s *summary) listPostponed() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	tests := map[string][]string{}
	for _, r := range s.results {
		if r.outcome == postponed {
			top, _, _ := strings.Cut(r.test, "/")
			tests[r.pkg] = append(tests[r.pkg], top)
		}
	}
	return tests
}

func (s *summary) printf(format string, args ...any) { fmt.Fprintf(s.out, format, args...) }

// line processes one line of output from go test -json. Lines that are not JSON events, such as
// messages from the go command, are printed unchanged.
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
		t.verdict, t.took = outcome(e.Action), seconds(e.Elapsed)
	case "attr":
		switch e.Key {
		case suite.AttrSuite:
			t.elsewhere = outcome(e.Value)
		case suite.AttrNoRace:
			t.elsewhere = postponed
		}
	}
}

// finish handles the event that ends a package: it adds the package's tests to the totals and prints
// its summary line.
func (s *input) finish(e event) {
	p := s.pkg(e.Package)
	delete(s.packages, e.Package)
	p.linkParents()

	failedBefore, ran, needsRerun := s.failed, 0, false
	for _, name := range p.order {
		t := p.tests[name]
		s.results = append(s.results, result{e.Package, name, s.countTest(e.Package, name, t), t.took})
		if t.verdict != skipped {
			ran++
		}
		needsRerun = needsRerun || t.elsewhere == postponed
	}

	if needsRerun {
		s.progress.expectRuns(e.Package, 1)
	}
	s.progress.finishRun(e.Package, e.Action != "fail" && s.failed == failedBefore)

	if e.Action == "fail" {
		s.anyFailed = true
		if s.failed == failedBefore {
			s.addFailure(e.Package)
		}
		s.printBuild(e.FailedBuild)
		s.printf("%s", p.output.String())
	} else if ran == 0 {
		return
	}

	s.results = append(s.results, result{e.Package, "", outcome(e.Action), seconds(e.Elapsed)})
	s.printf("%-4s %s (%d tests, %v)\n", strings.ToUpper(e.Action), e.Package, ran, seconds(e.Elapsed))
}

// printBuild prints a build's errors only once, even if several packages depend on it.
func (s *input) printBuild(importPath string) {
	if b := s.builds[importPath]; b != nil {
		s.printf("%s", b.String())
		delete(s.builds, importPath)
	}
}

// linkParents sets test.parent on each test that has subtests. It also sets test.failed on such a test
// if a subtest failed or never finished.
func (p *pkg) linkParents() {
	for name, t := range p.tests {
		for i := range len(name) {
			if name[i] != '/' {
				continue
			}
			if parent := p.tests[name[:i]]; parent != nil {
				parent.parent = true
				parent.failed = parent.failed || t.verdict == failed || t.verdict == ""
			}
		}
	}
}

// countTest adds a test to the totals, and returns its outcome. A test with an empty verdict was still
// running when its process died, and is counted as failed.
func (s *summary) countTest(pkgName, name string, t *test) outcome {
	switch t.verdict {
	case passed:
		if !t.parent {
			s.passed++
		}
		return passed
	case skipped:
		return s.countSkip(pkgName, name, t)
	}

	s.printf("--- %s %s\n%s", pkgName, name, indent(t.output.String()))
	if !t.failed {
		s.addFailure(pkgName + " " + name)
	}
	return failed
}

func (s *summary) countSkip(pkgName, name string, t *test) outcome {
	output := t.output.String()
	switch {
	case t.elsewhere == postponed:
		return postponed
	case t.elsewhere != "":
		s.skipped++
		return t.elsewhere
	case !s.skips.allowsSkip(pkgName, name, output):
		s.addFailure(pkgName + " " + name + " (skipped)")
		s.printf("--- %s %s\n%s    %s does not allow this skip\n", pkgName, name, indent(output), s.skips.path)
		return skipped
	}

	s.skipped++
	s.recordSkip(pkgName, name, output)
	if s.skips.exemptsTest(pkgName, name, output) {
		return exempt
	}
	return skipped
}

func (s *summary) addFailure(name string) {
	s.failed++
	s.failures = append(s.failures, name)
}

func indent(s string) string {
	if s == "" {
		return ""
	}
	return "    " + strings.ReplaceAll(strings.TrimSuffix(s, "\n"), "\n", "\n    ") + "\n"
}

// close is called at the end of go test's output. It counts every package that has not finished as
// failed.
func (s *input) close() {
	for _, name := range slices.Sorted(maps.Keys(s.packages)) {
		s.finish(event{Action: "fail", Package: name})
	}
	for _, b := range s.builds {
		// Print the build output that was not already printed for a failed test package.
		s.printf("%s", b.String())
	}
}

// end prints the totals and reports whether all tests succeeded.
func (s *summary) end() bool {
	s.printSlowest()
	s.printSkips()
	if len(s.failures) > 0 {
		s.printf("\nfailed:\n  %s\n", strings.Join(s.failures, "\n  "))
	}
	if s.progress != nil {
		s.progress.printOpen(s.out, s.allPackages)
	}
	if s.passed+s.failed+s.resumed == 0 {
		s.printf("no test ran\n")
		s.failed++
	}
	s.printf("%s%d passed, %d failed, %d skipped\n", s.sshNotice, s.passed, s.failed, s.skipped)
	return s.failed == 0
}
