package ganeti

import "rolekey/internal/safetext"

// maxNamed is the maximum number of items that JoinFirst lists.
const maxNamed = 5

// JoinFirst joins the first few items with commas, and adds the number of items that it left out.
func JoinFirst[T ~string](items []T) string {
	return safetext.JoinItems(items, maxNamed, ", ")
}
