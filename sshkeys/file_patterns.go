package sshkeys

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// IsPattern reports whether a path from sshd's AuthorizedKeysFile setting contains glob(7)
// metacharacters. sshd expands such patterns from version 10.0 on, so keys should not be written to
// such a path, whichever version is installed.
func IsPattern(path string) bool { return strings.ContainsAny(path, `*?[\`) }

// ExpandPattern returns the existing files that a pattern matches.
func ExpandPattern(pattern string) []string {
	matches, _ := filepath.Glob(translatePattern(pattern)) // a bad pattern matches nothing
	return matches
}

func translatePattern(pattern string) string { return strings.ReplaceAll(pattern, "[!", "[^") }

// matchPattern reports whether path matches pattern. As in glob(3), wildcards do not match the leading
// period of a file name.
func matchPattern(pattern, path string) bool {
	parts := strings.Split(translatePattern(pattern), "/")
	return slices.EqualFunc(parts, strings.Split(path, "/"), func(part, name string) bool {
		ok, _ := filepath.Match(part, name) // a bad pattern matches nothing
		return ok && (strings.HasPrefix(part, ".") || !strings.HasPrefix(name, "."))
	})
}

// ReadsFile reports whether sshd version v would read authorized keys for account a from path. The file
// need not exist.
func (c Config) ReadsFile(a Account, v Version, path string) bool {
	paths, _ := c.AllAuthorizedKeys(a) // an error is treated as an empty list of files
	return slices.ContainsFunc(append(paths, c.findNamesWithBlanks(a)...), func(p string) bool {
		if v.AtLeast(10, 0) {
			return matchPattern(p, filepath.Clean(path))
		}
		return p == filepath.Clean(path)
	})
}

// ExplainPatterns returns the error message for an AuthorizedKeysFile setting that has only glob
// patterns, and so no file to which the cluster's keys could be written.
func (c Config) ExplainPatterns() string {
	return fmt.Sprintf("sshd names no plain file for the cluster's keys, only patterns: %s",
		c.quoteSetting("AuthorizedKeysFile", shorten(c.readValue("AuthorizedKeysFile"))))
}
