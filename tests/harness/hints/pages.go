package hints

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// commandLine matches a gnt-* or noded command in an indented example in the documentation. A noded
	// command matches only after a shell prompt.
	commandLine = regexp.MustCompile(`^ +(?:[\w.]*[#$] )?(gnt-\w+ \w.*)$|^ +[\w.]*[#$] (noded\b.*)$`)
	quoted      = regexp.MustCompile(`"[^"]*"`)
)

// FindPages returns the paths of all .rst files below root, except those in hidden directories,
// in test data and in the results of a build.
func FindPages(root string) (paths []string, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}

		name := d.Name()
		if d.IsDir() && (strings.HasPrefix(name, ".") || name == "bin" || name == "testdata" || name == "vendor") {
			return fs.SkipDir
		}
		if filepath.Ext(name) == ".rst" {
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}

// Pages returns the command lines in the examples of the documentation.
func Pages(root string) (all []Text, err error) {
	paths, err := FindPages(root)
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
