package floors

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// portableCommands has commands that are wrong on some machines, unless their line has a second part.
var portableCommands = []struct {
	command, needs *regexp.Regexp
	why            string
}{
	{
		regexp.MustCompile(`\bsed( -\S+)* (-[a-zA-Z]*i|--in-place)\b`), regexp.MustCompile(`--follow-symlinks`),
		"without --follow-symlinks, sed replaces a link by a file",
	},
	{
		regexp.MustCompile(`(systemctl [a-z-]+ |journalctl .*(-u |--unit=))sshd?(\.service)?([^\w.-]|$)`), regexp.MustCompile(`[ =]ssh\b.*[ =]sshd\b`),
		"sshd's unit is ssh on some systems, and sshd on others",
	},
}

// TestAdviceIsPortable reads the manual and the source of the programs.
func TestAdviceIsPortable(t *testing.T) {
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "vendor", "tests"}, path) {
			return fs.SkipDir
		}
		hasAdvice := slices.Contains([]string{".go", ".rst", ".yml"}, filepath.Ext(path)) && !strings.HasSuffix(path, "_test.go") && path != "CHANGELOG.rst"
		if !hasAdvice {
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		for i, line := range strings.Split(string(text), "\n") {
			if !strings.Contains(line, "sed -") && !strings.Contains(line, "ctl ") {
				continue // the patterns are slow
			}
			for _, c := range portableCommands {
				if c.command.MatchString(line) && !c.needs.MatchString(line) {
					t.Errorf("%s:%d: %s", path, i+1, c.why)
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
