package firststeps

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// overwritten matches a line of progress that the program has erased.
	overwritten = regexp.MustCompile(`(?m)^.*\r`)
	escape      = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)
	// lineEnd may have two carriage returns: the terminal's, and one that ssh prints.
	lineEnd = regexp.MustCompile(`\r+\n`)
	// varying matches what differs between runs: addresses, versions of the map, times, and the number
	// of verify's attempts.
	varying = regexp.MustCompile(`\b\d+(\.\d+)+|\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d)?( [A-Z]{3,5}| [+-]\d{4})?|\d+ unauthorized`)
)

// renderScreen returns the text that a terminal shows for this output.
func renderScreen(out string) string {
	out = lineEnd.ReplaceAllString(escape.ReplaceAllString(out, ""), "\n")
	return overwritten.ReplaceAllString(out, "")
}

// matchesOutput reports whether the screen has all that the guide shows, and nothing else. Spacing
// does not count. Three dots stand for a part of a word, or, as a word of their own, for any text.
func matchesOutput(shown, screen string) bool {
	split := func(text string) []string { return strings.Fields(varying.ReplaceAllString(text, "N")) }
	var pattern strings.Builder
	for _, word := range split(shown) {
		if word == "..." {
			pattern.WriteString(`(.* )?`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(word), `\.\.\.`, `\S+`) + " ")
		}
	}
	return regexp.MustCompile("^" + pattern.String() + "$").MatchString(strings.Join(split(screen), " ") + " ")
}

func TestMatchesOutput(t *testing.T) {
	screen := renderScreen("waiting\r\x1b[K\x1b[1mAdded\x1b[0m SHA256:abc\r\n3 nodes,   map 1.7\r\r\n")
	for shown, want := range map[string]bool{
		"Added SHA256:...\n3 nodes, map 1.12": true,
		"...\n3 nodes, ...":                   true,
		"...\n2 nodes, ...":                   false,
		"Added SHA256:...":                    false,
		"3 nodes, map 1.7":                    false,
	} {
		if got := matchesOutput(shown, screen); got != want {
			t.Errorf("%q matches %q: %t, want %t", shown, screen, got, want)
		}
	}
}
