package pubkeys

import (
	"bytes"
	"regexp"
	"sync"
)

// privateMarks identify the private keys of OpenSSH (also without their first line), OpenSSL, ssh.com and
// OpenPGP. They are not one regular expression, because that would need a second for a few megabytes.
var privateMarks = []string{
	"PRIVATE KEY----", "PRIVATE KEY ----", "PRIVATE KEY BLOCK----", "PRIVATE KEY BLOCK ----",
	"SSH2 ENCRYPTED PRIVATE KEY", "SSH PRIVATE KEY FILE", "b3BlbnNzaC1rZXktdjE",
}

// lowerPrivateMarks identify the private keys of PuTTY and age in a text that was converted to lower case.
var lowerPrivateMarks = []string{"putty-user-key-file", "age-secret-key-"}

// pluginIdentity matches the private key of an age plugin in a text that was converted to lower case.
var pluginIdentity = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`age-plugin-[a-z0-9-]+-1[a-z0-9]{8}`) })

// IsPrivate reports whether a text holds a private key.
func IsPrivate(text []byte) bool { return FindPrivate(text) >= 0 }

// FindPrivate returns the offset of the first sign of a private key in text, or -1 if there is none.
func FindPrivate(text []byte) int {
	lower := convertToLower(text)
	defer clear(lower)

	first := -1
	keepFirst := func(at int) {
		if at >= 0 && (first < 0 || at < first) {
			first = at
		}
	}

	for _, mark := range privateMarks {
		keepFirst(bytes.Index(text, []byte(mark)))
	}
	for _, mark := range lowerPrivateMarks {
		keepFirst(bytes.Index(lower, []byte(mark)))
	}
	if match := pluginIdentity().FindIndex(lower); match != nil {
		keepFirst(match[0])
	}
	return first
}

// convertToLower returns a copy of text with its ASCII letters in lower case. Unlike bytes.ToLower, it
// preserves all offsets.
func convertToLower(text []byte) []byte {
	lower := bytes.Clone(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	return lower
}
