package sshprobe

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// maxSamples limits the number of destinations for which root's settings are checked.
const maxSamples = 16

// readPatterns returns the words of each Host and Match line in the given ssh configuration files. It
// skips Rolekey's own drop-ins, which have such lines for every node.
func (c Client) readPatterns(files []string) (lines [][]string) {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n=,\"'", r) }
	for _, file := range files {
		if isOwn, _ := path.Match("5?-rolekey*.conf", filepath.Base(file)); isOwn {
			continue
		}

		file, _ = filepath.EvalSymlinks(file)
		text, _ := atomicfile.ReadPlainStart(file, sshkeys.MaxFile) // ssh has just read the file
		for line := range strings.Lines(strings.ToLower(string(text))) {
			if words := strings.FieldsFunc(line, isSeparator); len(words) > 1 && (words[0] == "host" || words[0] == "match") {
				lines = append(lines, words[1:])
			}
		}
	}
	return lines
}

// chooseSamples returns the first of each group of destinations that match the same Host and Match
// lines. ssh has the same settings for all destinations of a group, unless a "Match exec" tells them
// apart. The result begins with all[0].
func chooseSamples(all []Destination, lines [][]string) (samples []Destination) {
	seen := map[string]bool{}
	for _, to := range all {
		var group []byte
		for _, patterns := range lines {
			group = append(group, matchPatterns(patterns, to))
		}

		if !seen[string(group)] && len(samples) < maxSamples {
			seen[string(group)] = true
			samples = append(samples, to)
		}
	}
	return samples
}

// matchPatterns returns '!' if a negated pattern matches the name or address of to, '+' if another
// pattern does, and '-' if none does.
func matchPatterns(patterns []string, to Destination) byte {
	result := byte('-')
	for _, p := range patterns {
		p, isNegated := strings.CutPrefix(p, "!")
		matches := slices.ContainsFunc([]string{to.Name, to.Address}, func(name string) bool {
			ok, _ := path.Match(p, name) // a malformed pattern matches nothing
			return ok
		})

		if matches && isNegated {
			return '!'
		} else if matches {
			result = '+'
		}
	}
	return result
}
