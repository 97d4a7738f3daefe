package safetext

import (
	"fmt"
	"strings"
)

// JoinNames joins the first limit names with commas and appends the number of omitted names, as in "a,
// b and 3 more".
func JoinNames[T ~string](names []T, limit int) string {
	return JoinWithCount(names, limit, ", ", " and %d more")
}

// JoinItems joins the first limit items with separator and adds the number of omitted items as a final
// item, as in "a; b; and 3 more". The separator must not contain a percent sign.
func JoinItems[T ~string](items []T, limit int, separator string) string {
	return JoinWithCount(items, limit, separator, separator+"and %d more")
}

// JoinWithCount joins the first limit items with separator. If items were omitted, it appends their
// number formatted with countFormat, which must contain one %d. The limit must be positive.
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
