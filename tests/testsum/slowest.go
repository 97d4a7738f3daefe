package main

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// The summary lists the slowest tests. These constants are the minimum duration of a listed test, and
// the maximum length of the list.
const (
	slow  = 5 * time.Second
	shown = 20
)

// timing is how long a test took.
type timing struct {
	name string
	took time.Duration
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(10 * time.Millisecond)
}

// timed adds the test of event e to s.slowest if it was slow. Subtests are not listed separately.
func (s *summary) timed(e event) {
	if took := seconds(e.Elapsed); took >= slow && !strings.Contains(e.Test, "/") {
		s.slowest = append(s.slowest, timing{e.Package + " " + e.Test, took})
	}
}

// printSlowest prints the slowest tests.
func (s *summary) printSlowest() {
	slices.SortFunc(s.slowest, func(a, b timing) int { return cmp.Compare(b.took, a.took) })
	for i, t := range s.slowest[:min(shown, len(s.slowest))] {
		if i == 0 {
			s.printf("\nslowest:\n")
		}
		s.printf("  %8v %s\n", t.took, t.name)
	}
}
