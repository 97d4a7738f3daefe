package upgrade

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

var programs = []string{"noded", "masterd", "gnt-cluster", "gnt-node", "gnt-job"}

// TestReleasedCommands: every old command still exists with its flags, and the flags
// accept the same kinds of values. Each line of the list is run with --help at its end.
func TestReleasedCommands(t *testing.T) {
	suite.Require(t, suite.Slow)
	forReleases(t, listSince(firstPromised), checkCommands)
}

func checkCommands(t *testing.T, r Release) {
	bin := checkout.Programs.MustBuild(t)
	var have []string
	if writing() {
		for _, p := range append(programs, "devcluster", "rolekey ganeti") {
			have = append(have, commands(t, bin, p)...)
		}
		r.compare(t, "commands", have)
	}
	for _, line := range r.lines(t, "commands") {
		words := strings.Fields(line)
		path, _, _ := strings.Cut(line, " -")
		out, err := help(bin, words)
		if err != nil || !strings.Contains(out, "\n  "+path) {
			t.Errorf("%s --help: %v\n%s", line, err, out)
		}
	}
}

func help(bin string, words []string) (string, error) {
	out, err := exec.Command(filepath.Join(bin, words[0]), append(words[1:len(words):len(words)], "--help")...).CombinedOutput()
	return string(out), err
}

var (
	// below matches a command among the completions, which unlike help have one form in all releases.
	below = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
	flag  = regexp.MustCompile(`(?m)^(?:  -(\w), |      )--([a-z][a-z-]*)(?: (\S+))?(?:  +\S|\n {28}\S)`)
)

// commands lists a command and those below it, with a value for each flag.
func commands(t *testing.T, bin, path string) []string {
	t.Helper()
	text, err := help(bin, strings.Fields(path))
	if err != nil {
		t.Fatalf("%s: %v\n%s", path, err, text)
	}
	line := path
	for _, f := range flag.FindAllStringSubmatch(text, -1) {
		if f[2] == "help" || f[2] == "version" {
			continue
		}
		value := sample(f[3])
		line += " --" + f[2] + value
		if f[1] != "" {
			line += " -" + f[1] + value
		}
	}
	out := []string{line}
	if !strings.Contains(strings.ToLower(text), "\n  "+path+" [command]") || strings.HasSuffix(path, " help") {
		return out
	}
	words := strings.Fields(path)
	list, err := exec.Command(filepath.Join(bin, words[0]), slices.Concat([]string{"__complete"}, words[1:], []string{""})...).Output()
	if err != nil {
		t.Fatalf("complete %s: %v", path, err)
	}
	for _, c := range below.FindAllStringSubmatch(string(list), -1) {
		out = append(out, commands(t, bin, path+" "+c[1])...)
	}
	return out
}

// sample is a value of a kind that help names.
func sample(kind string) string {
	switch first, _, _ := strings.Cut(kind, "|"); kind {
	case "":
		return ""
	case "string", "stringArray", "strings":
		return "=x"
	case "int", "uint", "int64", "uint16", "N":
		return "=1"
	case "duration", "DURATION":
		return "=1h"
	default:
		return "=" + first
	}
}
