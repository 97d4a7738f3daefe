package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

func TestChangesSelectPackages(t *testing.T) {
	suite.RequirePrograms(t, "git")
	importing := func(name string) string { return "package p\nimport _ `rolekey/" + name + "`\n" }
	t.Chdir(writeFiles(t, map[string]string{
		"go.mod":                      "module rolekey\n\ngo 1.27\n",
		".gitignore":                  "*.out\n",
		"core/p.go":                   "package p\n",
		"core/old.go":                 "package p\n",
		"user/p.go":                   importing("core"),
		"tester/p_test.go":            importing("user"),
		"beyond/p.go":                 importing("tester"),
		"tester/p.go":                 "package p\n",
		"other/p.go":                  "package p\n",
		"tools/rolekey/p.go":          importing("other"),
		"tests/harness/checkout/p.go": "package p\n",
		"e2e/p_test.go":               importing("tests/harness/checkout"),
		"docs/p_test.go":              "package p\n" + readsTreeComment + "\n",
	}))
	run := func(t *testing.T, script string) {
		t.Helper()
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	const commit = "git add -A; git -c user.name=test -c user.email=test@example.com commit -qm change"
	run(t, "git init -q; "+commit+"; git tag base")

	for script, want := range map[string]string{
		"touch core/ignored.out":                          "",
		"echo >>core/p.go":                                "core docs tester user",
		"echo >>core/p.go; " + commit:                     "core docs tester user",
		"git mv core/old.go user/":                        "core docs tester user",
		"mkdir core/embedded; touch 'core/embedded/a b'":  "core docs tester user",
		"echo package p >core/p_test.go":                  "core docs",
		"mkdir core/testdata; touch core/testdata/sample": "core docs",
		"touch README.rst core/README.rst":                "core docs",
		"echo >>other/p.go":                               "docs e2e other tests/harness/checkout tools/rolekey",
		"mkdir added; echo package p >added/p.go":         "added docs",
		"echo >>go.mod":                                   "beyond core docs e2e other tester tests/harness/checkout tools/rolekey user",
	} {
		run(t, "git reset -q --hard base; git clean -qfdx; "+script)
		got, err := listChangedPackages("base")
		slices.Sort(got)
		if got := strings.ReplaceAll(strings.Join(got, " "), "rolekey/", ""); err != nil || got != want {
			t.Errorf("after %q, got the packages %q and the error %v, want %q", script, got, err, want)
		}
	}

	if got, err := listChangedPackages("no-such-commit"); err == nil {
		t.Errorf("an unknown commit gives the packages %q, want an error", got)
	}
}
