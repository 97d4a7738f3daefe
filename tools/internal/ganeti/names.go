package ganeti

import (
	"fmt"
	"strings"
)

// maxNamed is the number of items that JoinFirst names.
const maxNamed = 5

// JoinFirst names the first items of a list, and counts the others.
func JoinFirst[T ~string](items []T) string {
	var words []string
	for _, item := range items[:min(len(items), maxNamed)] {
		words = append(words, string(item))
	}
	if more := len(items) - maxNamed; more > 0 {
		words = append(words, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(words, ", ")
}
