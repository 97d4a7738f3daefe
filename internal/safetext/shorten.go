package safetext

import (
	"strings"
	"unicode/utf8"
)

// CutText returns a text of at most limit bytes unchanged. It cuts a longer one at the last
// character boundary within the limit, and appends the mark, which does not count toward the limit.
func CutText(s string, limit int, mark string) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit] + mark
}

// CutToValidUTF8 returns the first limit bytes of a text, without those that are not valid UTF-8
// and would change when encoded as JSON. Replicas of different releases compute their state with
// it, so its result must never change.
func CutToValidUTF8(s string, limit int) string {
	return strings.ToValidUTF8(s[:min(len(s), limit)], "")
}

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
	return CutToValidUTF8(s, room) + omitted
}
