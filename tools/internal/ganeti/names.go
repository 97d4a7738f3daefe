package ganeti

import "rolekey/internal/safetext"

// maxNamed is the number of items that JoinFirst names.
const maxNamed = 5

// JoinFirst names the first items of a list, and counts the others.
func JoinFirst[T ~string](items []T) string {
	return safetext.JoinItems(items, maxNamed, ", ")
}
