package sshkeys

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// FindKeyFiles returns the files from which sshd may read authorized keys for the given account. It
// adds two kinds of existing files to the result of AllAuthorizedKeys:
//   - Files with spaces in their names. sshd -T prints paths unquoted, so such a path looks like
//     several paths.
//   - Files that match a glob pattern. sshd expands patterns from version 10.0 on.
func (c Config) FindKeyFiles(a Account, v Version) []string {
	paths, _ := c.AllAuthorizedKeys(a) // the code that writes the cluster's keys reports this error
	paths = append(paths, c.findNamesWithBlanks(a)...)
	if v.AtLeast(10, 0) {
		for _, pattern := range paths {
			paths = append(paths, ExpandPattern(pattern)...)
		}
	}
	return paths
}

func (c Config) findNamesWithBlanks(a Account) (paths []string) {
	words := c.AuthorizedKeysFile
	for i := range words {
		for j := i + 2; j <= len(words); j++ {
			path, err := Config{AuthorizedKeysFile: []string{strings.Join(words[i:j], " ")}}.AuthorizedKeys(a)
			if _, missing := os.Stat(path); err == nil && missing == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// FindUserCAFile returns the absolute path of sshd's TrustedUserCAKeys file, or "" if none is
// configured.
func (c Config) FindUserCAFile() string {
	if path := c.readValue("TrustedUserCAKeys"); !slices.Contains([]string{"", "none"}, strings.ToLower(path)) {
		return filepath.Join("/", path) // sshd resolves relative paths against "/", its working directory
	}
	return ""
}
