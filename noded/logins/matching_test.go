package logins

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

// listAssignments returns all ways to give the logins files of their own; -1 is no file.
func listAssignments(candidates [][]int) [][]int {
	all := [][]int{{}}
	for _, files := range candidates {
		var longer [][]int
		for _, a := range all {
			for _, f := range append([]int{-1}, files...) {
				if f < 0 || !slices.Contains(a, f) {
					longer = append(longer, append(slices.Clone(a), f))
				}
			}
		}
		all = longer
	}
	return all
}

// TestPossibleFiles compares findPossible with a search through all assignments.
func TestPossibleFiles(t *testing.T) {
	without := func(a []int) int { return len(slices.DeleteFunc(slices.Clone(a), func(f int) bool { return f >= 0 })) }
	rapid.Check(t, func(t *rapid.T) {
		candidates := rapid.SliceOfN(rapid.SliceOfNDistinct(rapid.IntRange(0, 4), 0, 4, rapid.ID), 1, 5).Draw(t, "candidates")
		all := listAssignments(candidates)
		fewest := without(slices.MinFunc(all, func(a, b []int) int { return without(a) - without(b) }))
		all = slices.DeleteFunc(all, func(a []int) bool { return without(a) > fewest })
		m := matchFiles(candidates)
		for l := range candidates {
			got, certain := m.findPossible(l)
			for f := -1; f < 5; f++ {
				want := slices.ContainsFunc(all, func(a []int) bool { return a[l] == f })
				if want != (slices.Contains(got, f) || f < 0 && !certain) {
					t.Fatalf("login %d, file %d: %v, certain: %v", l, f, got, certain)
				}
			}
		}
	})
}
