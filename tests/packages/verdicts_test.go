package packages

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
)

// verdict is what the reader of a command's output concludes.
type verdict string

const (
	clean    verdict = "clean"
	notKnown verdict = "not known"
	found    verdict = "found"
)

// report is a command that gives a verdict.
type report struct {
	command string
	codes   []int             // the exit codes that announce a problem
	isClean func(string) bool // judges the output after exit code 0
}

func requirePattern(pattern string) func(string) bool { return regexp.MustCompile(pattern).MatchString }

func forbidPattern(pattern string) func(string) bool {
	return func(output string) bool { return !requirePattern(pattern)(output) }
}

var (
	hasNoGap      = forbidPattern(`"code": *"not-(checked|searched)"`)
	claimsRefusal = requirePattern(`sshd refuses it[,"\n]|1 of 1 nodes refuse its certificate and SSH key`)
	// A demotion ends with 0 unless the key is known to open root's account.
	namesPlace = requirePattern(`Remaining access of \S+: possible on`)
)

var demotionReports = []report{
	{"gnt-node modify -C no node2.example.com", []int{3}, requirePattern(`(?m)^Remaining access of \S+: none$`)},
	{"gnt-node modify -C no node2.example.com --json", []int{3}, hasNoGap},
}

func listRemovalReports(options string) []report {
	return []report{
		{"gnt-cluster admin remove $p" + options, []int{3}, requirePattern(`(?m)^Remaining access of \w+: none$`)},
		{"gnt-cluster admin remove $p --json" + options, []int{3}, hasNoGap},
		{"gnt-cluster remaining", []int{3}, requirePattern(`(?m)^No remaining access\.$`)},
		{"gnt-cluster remaining --json", []int{3}, hasNoGap},
		{"gnt-cluster status", []int{1, 3}, requirePattern(`(?m)^Remaining access: +none$`)},
		{"gnt-cluster status --json", []int{1, 3}, hasNoGap},
	}
}

var grantReports = []report{
	{"gnt-cluster grants status", []int{1}, requirePattern(`web +ok +\d`)},
	{"gnt-cluster grants status --json", []int{1}, forbidPattern(`"(unconfirmed|error)":`)},
	{"gnt-cluster verify", []int{1}, forbidPattern(`\bweb\b`)},
	{"gnt-cluster verify --json", []int{1}, forbidPattern(`\bweb\b`)},
	{"gnt-cluster status", []int{1, 3}, requirePattern(`All is well|1 confirmed`)},
	{"gnt-cluster status --json", []int{1, 3}, requirePattern(`"confirmed": *1`)},
}

// readVerdict also returns the output. A command that hangs or fails gives no verdict, and ends the test.
func (s site) readVerdict(r report) (verdict, string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	result, err := s.Run(ctx, "p="+s.person+"; "+r.command)
	said, isJSON := result.Stdout, strings.Contains(r.command, "--json")
	if !isJSON {
		said += result.Stderr
	}
	switch {
	case err != nil, result.Code != 0 && !slices.Contains(r.codes, result.Code), isJSON && !json.Valid([]byte(said)):
		s.t.Fatalf("%s: %+v, %v", r.command, result, err)
	case result.Code != 0, namesPlace(said):
		return found, said
	case r.isClean(said):
		return clean, said
	}
	return notKnown, said
}
