package safetext

import "strings"

// omitted stands for the end of a text that Shorten has cut.
const omitted = " …"

// Shorten returns a text of at most limit bytes. A longer one is cut after its last whole clause,
// which a semicolon ends, so that no command in a hint is left half. Without a clause in the
// second half it is cut after a word, or else after a character. The cut is marked.
func Shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	if limit < len(omitted) {
		return ""
	}
	room := limit - len(omitted)
	if i := strings.LastIndex(s[:room+1], "; "); i >= room/2 {
		return s[:i+1] + omitted
	}
	if i := strings.LastIndexByte(s[:room+1], ' '); i >= room/2 {
		return s[:i] + omitted
	}
	return strings.ToValidUTF8(s[:room], "") + omitted
}
