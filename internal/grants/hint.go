package grants

import (
	"slices"
	"strings"

	"rolekey/cluster"
)

// hint takes a misspelled word and the valid words, and returns a "did you mean" suggestion with the
// closest valid word. If no word is similar, the result lists all valid words.
func hint(wrong string, right ...string) string {
	if best := nearest(wrong, right...); best != "" {
		return "did you mean " + best + "?"
	}
	return "want one of " + strings.Join(right, ", ")
}

// personWords lists the prefixes that users are likely to write when they mean the selector
// "admin:NAME".
var personWords = []string{"admin", "admins", "administrator", "person", "people", "user"}

// likelySelector returns a hint for an invalid selector. The hint gives the selector that was probably
// meant, or else lists the valid forms.
func likelySelector(wrong string) string {
	kind, name, found := strings.Cut(wrong, ":")
	if !found {
		kind, name = "", wrong
	}

	word := kind
	isTag := cluster.CheckTag(name) == nil
	kind = nearest(kind, "tag", "node", "role")
	if isTag && (kind == "tag" || kind == "node") {
		return "did you mean " + kind + ":" + name + "?"
	}
	if slices.Contains(personWords, strings.ToLower(word)) && checkPerson(name) == nil {
		return "did you mean " + ToAdmin + name + "?"
	}

	switch nearest(name, "all", "candidate", "master", "regular") {
	case "all":
		return "did you mean " + ToAll + "?"
	case "candidate", "master":
		return "did you mean " + ToCandidates + "?"
	case "regular":
		return "did you mean " + ToRegular + "?"
	}

	if !found && isTag {
		return "did you mean " + ToTag + name + "? To select one node, write " + ToNode + "NAME"
	}
	return "want " + strings.Join([]string{ToAll, ToCandidates, ToRegular, ToTag + "…", ToNode + "…", ToAdmin + "…"}, ", ")
}

// nearest takes a misspelled word and the valid words. It returns the most similar valid word, or "" if
// none is similar enough.
func nearest(wrong string, right ...string) (best string) {
	if len(wrong) > MaxNameLength {
		return ""
	}
	least := len(wrong)/2 + 1
	for _, r := range right {
		if d := distance(strings.ToLower(wrong), r); d < least {
			best, least = r, d
		}
	}
	return best
}

// distance returns how many characters must be added, removed or replaced to get from one
// word to the other (Levenshtein).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			same := diagonal
			if a[i] != b[j] {
				same++
			}
			diagonal = row[j+1]
			row[j+1] = min(same, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
