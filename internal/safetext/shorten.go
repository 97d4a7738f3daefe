package safetext

import (
	"strings"
	"unicode/utf8"
)

// CutText truncates s to at most limit bytes, at a character boundary, and appends the given mark. The
// mark does not count toward the limit. If s already fits, it is returned unchanged.
func CutText(s string, limit int, mark string) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit] + mark
}

// CutToValidUTF8 truncates s to limit bytes and drops any invalid UTF-8, which JSON encoding would
// alter. Its behavior must never change, because raft replicas that run different releases use it to
// compute their state.
func CutToValidUTF8(s string, limit int) string {
	return strings.ToValidUTF8(s[:min(len(s), limit)], "")
}

// omitted is the marker that Shorten appends to a truncated text.
const omitted = " …"

// Shorten truncates s to at most limit bytes, including an ellipsis that marks the cut. It prefers to
// cut after a semicolon, so that a command quoted in a hint is not left incomplete. If that would use
// less than half of the available space, it cuts after a word or, failing that, after a character.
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
