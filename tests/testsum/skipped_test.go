package main

import (
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

func TestLastLinesSayWhatWasSkipped(t *testing.T) {
	var out strings.Builder
	s := &summary{out: &out, passed: 1, sshNotice: "no SSH\n"}
	for name, output := range map[string]string{
		"TestA": "    a_test.go:1: starting\n    a_test.go:2: needs root\n        " + suite.MissingAdvice + "\n",
		"TestB": "    b_test.go:7: SKIP: needs root\n",
		"TestC": "    c_test.go:9: gpg is not installed\n",
	} {
		var one test
		one.output.WriteString("=== RUN   " + name + "\n" + output + "--- SKIP: " + name + " (0.00s)\n")
		s.countSkip("rolekey/p", name, &one)
	}
	const want = "\nskipped:\n    1 gpg is not installed (p TestC)\n    2 needs root (p TestA and others)\n" +
		suite.MissingAdvice + "\nno SSH\n1 passed, 0 failed, 3 skipped\n"
	if !s.end() || out.String() != want {
		t.Errorf("the output ends with\n%s\nwant\n%s", &out, want)
	}
}
