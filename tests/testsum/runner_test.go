package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/suite"
)

// enterModule changes into a module that has the real package suite, and these files.
func enterModule(t *testing.T, files map[string]string) {
	t.Helper()
	files["go.mod"] = "module rolekey\n\ngo 1.27\n"
	for _, name := range []string{"suite.go", "race.go", "no_race.go"} {
		name = "tests/harness/suite/" + name
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	t.Chdir(writeFiles(t, files))
}

const testsOfAllSuites = `package p
import ("testing"; "rolekey/tests/harness/suite")
func TestQuick(t *testing.T) {}
func TestSlow(t *testing.T) { suite.Require(t, suite.Slow) }
func TestRepeats(t *testing.T) { suite.Require(t, suite.Slow); suite.AvoidRaceDetector(t) }
func TestSystems(t *testing.T) { suite.Require(t, suite.Systems) }
`

// runSuite runs all packages, with a list that allows no skip. It returns the output, and the file
// of results.
func runSuite(t *testing.T, s suite.Suite) (output, results string) {
	t.Helper()
	var out strings.Builder
	r := &runner{summary: &summary{out: &out, skips: &skipList{}}, suite: s}
	if err := r.runPackages(t.Context(), []string{"./..."}); err != nil {
		t.Fatal(err)
	}
	r.end()
	results = filepath.Join(t.TempDir(), "results")
	if err := writeResults(results, r.results); err != nil {
		t.Fatal(err)
	}
	return out.String(), results
}

func TestEachSuiteRunsItsTests(t *testing.T) {
	suite.Require(t, suite.Slow)
	enterModule(t, map[string]string{
		"p/p_test.go": testsOfAllSuites,
		"a/a_test.go": testFile(modePrefix + "alone for a reason\n\nfunc TestA(*testing.T) {}"),
		"s/s_test.go": testFile(modePrefix + "split for a reason\n\nfunc TestA(*testing.T) {}\nfunc TestAB(*testing.T) {}"),
		"q/q_test.go": testFile(noQuickComment + "\n\nfunc TestA(*testing.T) {}"),
		"n/n_test.go": testFile(modePrefix + "norace for a reason\n\nfunc TestA(*testing.T) {}"),
	})
	for s, want := range map[suite.Suite]string{
		suite.Quick:   "\n5 passed, 0 failed, 4 skipped\n",
		suite.Slow:    "\n8 passed, 0 failed, 1 skipped\n",
		suite.Systems: "\n9 passed, 0 failed, 0 skipped\n",
	} {
		out, results := runSuite(t, s)
		_, afterA, _ := strings.Cut(out, "PASS rolekey/a ")
		if s != suite.Quick {
			afterA = strings.ReplaceAll(afterA, "PASS rolekey/s ", "") // it runs in the background
		}
		if !strings.HasSuffix(out, want) || strings.Contains(afterA, "PASS ") {
			t.Errorf("%s: want package a at the end, and %q:\n%s", s, want, out)
		}
		if ok, err := checkResults(t.Output(), ".", []string{results}); err != nil || ok != (s != suite.Quick) {
			t.Errorf("%s: all tests belong to a target: %t, %v", s, ok, err)
		}
	}
}

func TestLongPackagesStartFirst(t *testing.T) {
	suite.Require(t, suite.Slow)
	enterModule(t, map[string]string{
		"a/a_test.go": testFile(modePrefix + "alone for a reason\n\nfunc TestA(*testing.T) {}"),
		"l/l_test.go": testFile(modePrefix + "long for a reason\n\nfunc TestA(*testing.T) {}"),
	})
	out, _ := runSuite(t, suite.Systems) // one package at a time
	if !strings.HasPrefix(out, "PASS rolekey/l ") || !strings.Contains(out, "PASS rolekey/a ") {
		t.Error(out)
	}
}

// claimSlot is a parallel test that fails if another one runs at the same time. It is busy for a moment, so
// that another one would meet it.
const claimSlot = `func Test%c(t *testing.T) {
	t.Parallel()
	if err := os.Mkdir("../slot", 0o700); err != nil { t.Fatal(err) }
	defer os.Remove("../slot")
	exec.Command("go", "list", "errors").Run()
}
`

func TestOneProcessorRunsOneClusterAtATime(t *testing.T) {
	suite.Require(t, suite.Slow)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	files := map[string]string{}
	for _, m := range []mode{long, alone} {
		text := "package p\nimport (`os`; `os/exec`; `testing`)\n" + modePrefix + string(m) + " for a reason\n\n"
		for _, name := range "ABCDEF" {
			text += fmt.Sprintf(claimSlot, name)
		}
		files[string(m)+"/p_test.go"] = text
	}
	enterModule(t, files)
	if out, _ := runSuite(t, suite.Slow); !strings.HasSuffix(out, "\n12 passed, 0 failed, 0 skipped\n") {
		t.Errorf("want each test once, and alone:\n%s", out)
	}
}

// TestVirtualTimeYields: a test in virtual time runs with the lowest priority, and a test with real daemons
// does not wait for it. Each opens the FIFO, which blocks until the other does.
func TestVirtualTimeYields(t *testing.T) {
	suite.Require(t, suite.Slow)
	const header = "package p\nimport (`os`; `strings`; `testing`)\nvar _ = strings.Fields\n"
	enterModule(t, map[string]string{
		"a/a_test.go": header + modePrefix + `alone for a reason

			func TestA(t *testing.T) { os.WriteFile("../fifo", nil, 0) }`,
		"s/s_test.go": header + modePrefix + `split for a reason

			func TestS(t *testing.T) {
				os.ReadFile("../fifo")
				stat, _ := os.ReadFile("/proc/self/stat")
				if policy := strings.Fields(string(stat))[40]; policy != "5" { t.Error("want SCHED_IDLE, got", policy) }
				group, err := os.ReadFile("/proc/self/autogroup")
				if err == nil && !strings.HasSuffix(string(group), "nice 19\n") { t.Error("the session has", string(group)) }
			}`,
	})
	if err := syscall.Mkfifo("fifo", 0o600); err != nil {
		t.Fatal(err)
	}
	if out, _ := runSuite(t, suite.Slow); !strings.HasSuffix(out, "\n2 passed, 0 failed, 0 skipped\n") {
		t.Error(out)
	}
}

func TestDataRaceFails(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "gcc")
	enterModule(t, map[string]string{"p/p_test.go": testFile(`func TestA(*testing.T) {
		n, done := 0, make(chan int)
		go func() { n++; close(done) }()
		n++
		<-done
	}`)})
	if out, _ := runSuite(t, suite.Slow); !strings.Contains(out, "DATA RACE") || !strings.Contains(out, " 1 failed") {
		t.Error(out)
	}
}

func TestFailureOfGoIsAnError(t *testing.T) {
	enterModule(t, map[string]string{"p/p_test.go": testFile("func TestA(*testing.T) {}")})
	r := &runner{summary: &summary{out: t.Output()}, suite: suite.Quick, flags: []string{"-count=many"}}
	if err := r.runPackages(t.Context(), []string{"./p"}); err == nil {
		t.Error("no test ran, and there is no error")
	}
}

func TestCheckFindsTestsWithoutTarget(t *testing.T) {
	root := writeFiles(t, map[string]string{
		"p/p_test.go": testFile(`func TestMain(*testing.M) {}
			func TestAsUser(*testing.T) {}
			func TestAlwaysSkipped(*testing.T) {}
			func TestNotRepeated(*testing.T) {}
			func TestOwnTarget(*testing.T) {}
			func FuzzLeftOut(*testing.F) {}`),
		"q/q_test.go": "//go:build never\n\n" + testFile("func TestAsUser(*testing.T) {}"),
		"root": "0\tskip\trolekey/p\tTestAsUser\n0\tskip\trolekey/p\tTestAlwaysSkipped\n" +
			"0\tnorace\trolekey/p\tTestNotRepeated\n0\texempt\trolekey/p\tTestOwnTarget\n",
		"user": "0\tpass\trolekey/p\tTestAsUser\n0\tslow\trolekey/p\tTestAlwaysSkipped\n",
	})
	const want = `no target runs rolekey/p TestAlwaysSkipped
no target runs rolekey/p TestNotRepeated
no target runs rolekey/p FuzzLeftOut
no target runs rolekey/q TestAsUser
2 of 6 tests belong to a target
`
	var out strings.Builder
	if ok, err := checkResults(&out, root, []string{root + "/root", root + "/user"}); ok || err != nil || out.String() != want {
		t.Errorf("%t, %v:\n%s", ok, err, &out)
	}
}

func TestBadModesAreRefused(t *testing.T) {
	for _, directive := range []string{"alone", "never for a reason", "alone why\n" + modePrefix + "norace why"} {
		if _, err := readTestSource(writeFiles(t, map[string]string{"p_test.go": testFile(modePrefix + directive)})); err == nil {
			t.Errorf("%q is accepted", directive)
		}
	}
}
