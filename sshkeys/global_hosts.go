package sshkeys

import (
	"path/filepath"
	"strings"

	"rolekey/internal/atomicfile"
)

// SetsGlobalKnownHosts reports whether the ssh configuration file config, or a file that it includes, has a
// GlobalKnownHostsFile line for any host. It skips the file dropIn, and files that cannot be read.
func SetsGlobalKnownHosts(config, dropIn string) bool {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n=\"'", r) }
	seen := map[string]bool{dropIn: true}

	for files := []string{config}; len(files) > 0; files = files[1:] {
		if seen[files[0]] {
			continue
		}
		seen[files[0]] = true

		file, _ := filepath.EvalSymlinks(files[0])
		text, _ := atomicfile.ReadPlainStart(file, MaxFile)
		for line := range strings.Lines(string(text)) {
			switch words := strings.FieldsFunc(line, isSeparator); {
			case len(words) < 2:
			case strings.EqualFold(words[0], "GlobalKnownHostsFile"):
				return true
			case strings.EqualFold(words[0], "Include"):
				files = append(files, expandClientIncludes(filepath.Dir(config), words[1:])...)
			}
		}
	}
	return false
}

// expandClientIncludes returns the files that match the patterns of an Include line. Relative patterns
// start at dir.
func expandClientIncludes(dir string, patterns []string) (files []string) {
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(dir, pattern)
		}
		matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
		files = append(files, matches...)
	}
	return files
}
