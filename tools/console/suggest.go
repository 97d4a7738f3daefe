package console

import "strings"

// This file finds the word that a user has probably meant.

// maxTyped is the maximum length of a mistyped word for which FindNearest looks for suggestions.
const maxTyped = 64

// FindNearest returns the known words that differ least from the typed word, if the difference is small
// enough for a typing error.
func FindNearest(typed string, known []string) (best []string) {
	if len(typed) > maxTyped {
		return nil
	}

	least := min(len(typed)/3, 2)
	for _, word := range known {
		switch d := countEdits(strings.ToLower(typed), strings.ToLower(word)); {
		case d < least:
			best, least = []string{word}, d
		case d == least:
			best = append(best, word)
		}
	}
	return best
}

// FormatQuestion returns the suffix "; did you mean A or B?" for an error message, or "" if words is
// empty.
func FormatQuestion(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(words, " or ") + "?"
}

// countEdits returns how many letters must be added, removed, replaced or swapped with their
// neighbour to turn a into b.
func countEdits(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
