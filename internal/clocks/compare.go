package clocks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// maxDescribed limits the readings in one message.
const maxDescribed = 5

const undecided = "the clocks differ, and no majority shows which is wrong: "

// Comparison says which of several clocks are wrong. Its lists are sorted by offset.
type Comparison struct {
	Readings []Reading
	// Differ says that at least two clocks are certainly further apart than the limit.
	Differ bool
	// Wrong are the clocks that differ from a majority of clocks, each of which agrees with a
	// majority. It is empty if there are only two clocks, or no majority.
	Wrong []Reading
	// Common is the median of the clocks that agree with a majority. It is zero if none does.
	Common Reading
}

// Compare decides which clocks differ from most others by more than limit. The readings must
// include the observer's own, which counts like any other.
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

// countDiffering returns, for each reading, the number of others for which DiffersFrom is true.
// It avoids comparing every pair, because a cluster can have thousands of nodes.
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

// IsWrong reports whether the node's clock is among Wrong.
func (c Comparison) IsWrong(node cluster.Name) bool {
	return slices.ContainsFunc(c.Wrong, func(r Reading) bool { return r.Node == node })
}

// Describe says what the clocks show when the observer's shows now, and which are wrong. It
// returns "" if they do not differ.
func (c Comparison) Describe(now time.Time) string {
	if !c.Differ {
		return ""
	}
	if len(c.Wrong) == 0 {
		return undecided + c.DescribeTimes(now)
	}
	var parts []string
	for _, r := range c.Wrong {
		parts = append(parts, fmt.Sprintf("the clock of %s %s", r.Node, c.DescribeWrong(r, now)))
	}
	return safetext.JoinItems(parts, maxDescribed, "; ")
}

// DescribeWrong completes a sentence whose subject is the clock r.
func (c Comparison) DescribeWrong(r Reading, now time.Time) string {
	return fmt.Sprintf("is %s most others: it shows %s when they show %s",
		FormatOffset(r.Offset-c.Common.Offset), FormatTime(now.Add(r.Offset)), FormatTime(now.Add(c.Common.Offset)))
}

// DescribeTimes lists what the clocks show. Of many, it lists the earliest, the median and the latest.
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

// FormatTime prints a clock's time in UTC, to the second.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// FormatOffset returns, for example, "5s ahead of" or "45 days behind".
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
