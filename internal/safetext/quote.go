package safetext

import "strings"

// QuoteWord returns a text as one argument for a POSIX shell. It omits the quotes if the text has
// only characters that mean nothing special in an argument.
func QuoteWord(s string) string { return QuoteUnlessPlain(s, "/._+:,@%=-") }

// QuoteUnlessPlain is like QuoteWord, but omits the quotes only if the text consists of ASCII
// letters, digits and the given punctuation, which must mean nothing special to a shell.
func QuoteUnlessPlain(s, punctuation string) string {
	needsQuotes := func(r rune) bool {
		isAlphanumeric := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9')
		return !isAlphanumeric && !strings.ContainsRune(punctuation, r)
	}
	if s == "" || strings.ContainsFunc(s, needsQuotes) {
		return QuoteWordAlways(s)
	}
	return s
}

// QuoteWordAlways returns a text in single quotes, as one word for a POSIX shell. Installed hooks
// contain the result and are compared byte for byte, so its form must not change.
func QuoteWordAlways(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
