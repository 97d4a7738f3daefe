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

	// inBackground is true if took includes long waits for a processor; see batch.inBackground.
	inBackground bool
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(10 * time.Millisecond)
}

// timed adds the test of event e to s.slowest if it was slow. Subtests are not listed separately.
func (s *input) timed(e event) {
	if took := seconds(e.Elapsed); took >= slow && !strings.Contains(e.Test, "/") {
		s.slowest = append(s.slowest, timing{e.Package + " " + e.Test, took, s.inBackground})
	}
}

// printSlowest prints the slowest tests. Those that ran in the background have a list of their own,
// because their times cannot be compared with the others.
func (s *summary) printSlowest() {
	slices.SortFunc(s.slowest, func(a, b timing) int { return cmp.Compare(b.took, a.took) })
	s.printTimings("slowest in the background, with their waits for a processor", true)
	s.printTimings("slowest", false)
}

func (s *summary) printTimings(title string, inBackground bool) {
	timings := slices.DeleteFunc(slices.Clone(s.slowest), func(t timing) bool { return t.inBackground != inBackground })
	for i, t := range timings[:min(shown, len(timings))] {
		if i == 0 {
			s.printf("\n%s:\n", title)
		}
		s.printf("  %8v %s\n", t.took, t.name)
	}
}
