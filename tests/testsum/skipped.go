package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"rolekey/tests/harness/suite"
)

// logLine matches the first line of a message that a test has logged.
var logLine = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (?:SKIP: )?(.+)`)

// recordSkip records a skipped test for the summary. It uses the last log message in the test's output as
// the reason.
func (s *summary) recordSkip(pkg, test, output string) {
	reason := "no reason is given"
	for _, match := range logLine.FindAllStringSubmatch(output, -1) {
		reason = match[1]
	}
	if s.skipsByReason == nil {
		s.skipsByReason = map[string][]string{}
	}
	s.skipsByReason[reason] = append(s.skipsByReason[reason], strings.TrimPrefix(pkg, module+"/")+" "+test)
}

// printSkips prints how many tests were skipped, for which reasons, and how to run them.
func (s *summary) printSkips() {
	if s.skipped == 0 {
		return
	}

	counts := map[outcome]int{}
	for _, r := range s.results {
		counts[r.outcome]++
	}

	s.printf("\nskipped:\n")
	for _, larger := range []suite.Suite{suite.Slow, suite.Systems} {
		if n := counts[outcome(larger)]; n > 0 {
			s.printf("%5d that %s runs\n", n, larger.FormatCommand())
		}
	}
	if s.unbuilt > 0 {
		s.printf("%5d in packages that only %s and %s build\n", s.unbuilt, suite.Slow.FormatCommand(), suite.Systems.FormatCommand())
	}

	for _, reason := range slices.Sorted(maps.Keys(s.skipsByReason)) {
		tests, more := s.skipsByReason[reason], ""
		if len(tests) > 1 {
			more = " and others"
		}
		s.printf("%5d %s (%s%s)\n", len(tests), reason, slices.Min(tests), more)
	}
	if len(s.skipsByReason) > 0 {
		s.printf("%s\n", suite.MissingAdvice)
	}
}
