package safetext

import "strings"

// QuoteWord quotes s as a single argument for a POSIX shell. It omits the quotes if no character of s
// is special to the shell.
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

// QuoteWordAlways puts s in single quotes, as one word for a POSIX shell. The output format must not
// change, because hook scripts that are already installed contain it and are compared byte for byte.
func QuoteWordAlways(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
