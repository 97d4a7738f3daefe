package sshkeys

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// IsPattern reports whether a path of AuthorizedKeysFile is a pattern of glob(7). sshd expands
// patterns from version 10.0 on, so such a path is no place for keys with any version.
func IsPattern(path string) bool { return strings.ContainsAny(path, `*?[\`) }

// ExpandPattern returns the existing files that a pattern matches.
func ExpandPattern(pattern string) []string {
	matches, _ := filepath.Glob(translatePattern(pattern)) // a bad pattern matches nothing
	return matches
}

func translatePattern(pattern string) string { return strings.ReplaceAll(pattern, "[!", "[^") }

// matchPattern matches as glob(3) does: only a period matches the leading period of a name.
func matchPattern(pattern, path string) bool {
	parts := strings.Split(translatePattern(pattern), "/")
	return slices.EqualFunc(parts, strings.Split(path, "/"), func(part, name string) bool {
		ok, _ := filepath.Match(part, name) // a bad pattern matches nothing
		return ok && (strings.HasPrefix(part, ".") || !strings.HasPrefix(name, "."))
	})
}

// ReadsFile reports whether sshd reads the keys of the account from a file, which need not exist.
func (c Config) ReadsFile(a Account, v Version, path string) bool {
	paths, _ := c.AllAuthorizedKeys(a) // then it reads none
	return slices.ContainsFunc(append(paths, c.findNamesWithBlanks(a)...), func(p string) bool {
		if v.AtLeast(10, 0) {
			return matchPattern(p, filepath.Clean(path))
		}
		return p == filepath.Clean(path)
	})
}

// ExplainPatterns returns the complaint about an AuthorizedKeysFile that has only patterns.
func (c Config) ExplainPatterns() string {
	return fmt.Sprintf("sshd names no plain file for the cluster's keys, only patterns: %s",
		c.quoteSetting("AuthorizedKeysFile", shorten(c.readValue("AuthorizedKeysFile"))))
}
