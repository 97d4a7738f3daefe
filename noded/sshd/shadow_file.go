package sshd

import (
	"os"
	"strings"

	"rolekey/internal/paths"
)

// This file reads the state of an account's password from /etc/shadow.

// IsPasswordLocked reports whether the account's password is locked, by the rule that sshd uses. It returns
// false if the file cannot be read, or does not list the account.
func IsPasswordLocked(at paths.Layout, account string) bool {
	text, err := os.ReadFile(at.In("/etc/shadow"))
	if err != nil {
		return false
	}
	for l := range strings.Lines(string(text)) {
		if hash, ok := strings.CutPrefix(l, account+":"); ok {
			return strings.HasPrefix(hash, "!")
		}
	}
	return false
}
