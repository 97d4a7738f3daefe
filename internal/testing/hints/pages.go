package hints

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// commandLine is a line of an example; where it is noded's, behind a prompt.
	commandLine = regexp.MustCompile(`^ +(?:[\w.]*[#$] )?(gnt-\w+ \w.*)$|^ +[\w.]*[#$] (noded\b.*)$`)
	quoted      = regexp.MustCompile(`"[^"]*"`)
)

// Pages returns the command lines in the examples of the documentation.
func Pages(root string) (all []Text, err error) {
	for _, pattern := range []string{"*.rst", "docs/*.rst", "man/*.rst", "tests/*.rst"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			all = append(all, examples(path, string(text))...)
		}
	}
	return all, nil
}

func examples(path, text string) (all []Text) {
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		found, where := commandLine.FindStringSubmatch(lines[i]), fmt.Sprintf("%s:%d", path, i+1)
		if found == nil {
			continue
		}
		command := found[1] + found[2]
		for strings.HasSuffix(command, `\`) && i+1 < len(lines) {
			i++
			command = strings.TrimSuffix(command, `\`) + strings.TrimSpace(lines[i])
		}
		all = append(all, Text{where, "run: " + quoted.ReplaceAllString(command, "X")})
	}
	return all
}
