package safetext

import (
	"fmt"
	"strings"
)

// JoinNames joins at most limit names and counts the others: "a, b and 3 more".
func JoinNames[T ~string](names []T, limit int) string {
	return JoinWithCount(names, limit, ", ", " and %d more")
}

// JoinItems joins at most limit items and counts the others in a last item: "a; b; and 3 more".
// The separator must not contain a percent sign.
func JoinItems[T ~string](items []T, limit int, separator string) string {
	return JoinWithCount(items, limit, separator, separator+"and %d more")
}

// JoinWithCount joins at most limit items. If there are others, it appends their number in
// countFormat, which has one %d. The limit must be positive.
func JoinWithCount[T ~string](items []T, limit int, separator, countFormat string) string {
	var b strings.Builder
	for i, item := range items[:min(len(items), limit)] {
		if i > 0 {
			b.WriteString(separator)
		}
		b.WriteString(string(item))
	}
	if others := len(items) - limit; others > 0 {
		fmt.Fprintf(&b, countFormat, others)
	}
	return b.String()
}
