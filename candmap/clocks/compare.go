package clocks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// maxDescribed is the maximum number of clock readings listed in one message.
const maxDescribed = 5

const undecided = "the clocks differ, and no majority shows which is wrong: "

// Comparison says which of several clocks are wrong. Its lists are sorted by offset.
type Comparison struct {
	Readings []Reading
	// Differ is true if at least two clocks are further apart than the limit passed to Compare, even
	// allowing for measurement error.
	Differ bool
	// Wrong lists the clocks that are outvoted. A clock is considered right if it agrees with a
	// majority of all clocks. A clock is outvoted if more than half of all clocks are right and differ
	// from it. The list is empty if there are only two clocks, or if no majority agrees.
	Wrong []Reading
	// Common is the median of the clocks that agree with a majority. It is zero if there are no such
	// clocks.
	Common Reading
}

// Compare determines which clocks differ from most others by more than limit. readings must include the
// local clock, which gets no special weight.
func Compare(readings []Reading, limit time.Duration) Comparison {
	c := Comparison{Readings: slices.Clone(readings)}
	slices.SortFunc(c.Readings, func(a, b Reading) int {
		return cmp.Or(cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Node, b.Node))
	})

	majority := len(readings)/2 + 1
	var right []Reading
	for i, differing := range countDiffering(c.Readings, c.Readings, limit) {
		c.Differ = c.Differ || differing > 0
		if len(readings)-differing >= majority {
			right = append(right, c.Readings[i])
		}
	}

	for i, differing := range countDiffering(c.Readings, right, limit) {
		if differing >= majority {
			c.Wrong = append(c.Wrong, c.Readings[i])
		}
	}

	if len(right) > 0 {
		c.Common = right[len(right)/2]
	}
	return c
}

// countDiffering compares each reading in the first list with all readings in the second, and counts
// how many differ from it by more than the limit (see DiffersFrom). The function uses binary search
// instead of testing every pair, because a cluster can have thousands of nodes.
func countDiffering(readings, others []Reading, limit time.Duration) []int {
	var earliest, latest []time.Duration
	for _, o := range others {
		earliest, latest = append(earliest, o.Offset-o.Error), append(latest, o.Offset+o.Error)
	}
	slices.Sort(earliest)
	slices.Sort(latest)

	counts := make([]int, len(readings))
	for i, r := range readings {
		behind, _ := slices.BinarySearch(latest, r.Offset-r.Error-limit)
		notAhead, _ := slices.BinarySearch(earliest, r.Offset+r.Error+limit+1)
		counts[i] = behind + len(others) - notAhead
	}
	return counts
}

// IsWrong reports whether node's clock is listed in c.Wrong.
func (c Comparison) IsWrong(node cluster.Name) bool {
	return slices.ContainsFunc(c.Wrong, func(r Reading) bool { return r.Node == node })
}

// DescribeWrong describes how far the clock r is off, in words that can follow "the clock of NODE",
// such as "is 5s ahead of most others: ...".
func (c Comparison) DescribeWrong(r Reading, now time.Time) string {
	return fmt.Sprintf("is %s most others: it shows %s when they show %s",
		FormatOffset(r.Offset-c.Common.Offset), FormatTime(now.Add(r.Offset)), FormatTime(now.Add(c.Common.Offset)))
}

// DescribeTimes lists the time that each clock shows, given the time on the local clock. If there are
// more than maxDescribed clocks, it lists only the earliest, the median and the latest.
func (c Comparison) DescribeTimes(now time.Time) string {
	shown := c.Readings
	if n := len(shown); n > maxDescribed {
		shown = []Reading{shown[0], shown[n/2], shown[n-1]}
	}
	var parts []string
	for _, r := range shown {
		parts = append(parts, fmt.Sprintf("%s shows %s", r.Node, FormatTime(now.Add(r.Offset))))
	}
	return strings.Join(parts, ", ")
}

// FormatTime formats t in UTC, to the second.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// FormatOffset formats a clock offset for use in a sentence, such as "5s ahead of" or "45 days behind".
func FormatOffset(offset time.Duration) string {
	const day = 24 * time.Hour
	var amount string
	switch d := offset.Abs(); {
	case d >= 2*day:
		amount = fmt.Sprintf("%d days", d.Round(day)/day)
	case d >= time.Minute:
		amount = d.Round(time.Second).String()
	default:
		amount = d.Round(100 * time.Millisecond).String()
	}

	if offset < 0 {
		return amount + " behind"
	}
	return amount + " ahead of"
}
