// Package termtest simulates a terminal for tests.
package termtest

import (
	"strings"
)

// Render returns what a terminal shows after these bytes. A carriage return goes back to the
// start of the line, later characters replace earlier ones, and long lines wrap.
func Render(text string, width int) []string {
	lines, col := [][]rune{{}}, 0
	for _, r := range text {
		switch r {
		case '\r':
			col = 0
		case '\n':
			lines, col = append(lines, nil), 0
		default:
			if col == width {
				lines, col = append(lines, nil), 0
			}
			last := &lines[len(lines)-1]
			if col < len(*last) {
				(*last)[col] = r
			} else {
				*last = append(*last, r)
			}
			col++
		}
	}
	out := make([]string, len(lines))
	for i, l := range lines {
		out[i] = strings.TrimRight(string(l), " ")
	}
	return out
}
