package sshcommand

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/selinux"
	"rolekey/sshkeys"
)

// includes reports whether an Include line of sshd's configuration matches path. It takes the patterns
// from sshd's debug output and, since sshd may not log them, also from the main configuration file.
func (c *Command) includes(path string) bool {
	patterns := readIncludes(c.cfg.SSHD.ConfigFile())
	for _, q := range c.cfg.SSHD.Questions() {
		patterns = append(patterns, q.Answer.Files()...)
	}
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join("/etc/ssh", pattern)
		}
		matches, _ := filepath.Match(filepath.Clean(pattern), path) // a bad pattern matches nothing
		return matches
	})
}

func readIncludes(file string) (patterns []string) {
	text, _ := os.ReadFile(file) // if the file is unreadable, sshd itself reports that
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(strings.ReplaceAll(line, `"`, "")); len(words) > 1 && strings.EqualFold(words[0], "Include") {
			patterns = append(patterns, words[1:]...)
		}
	}
	return patterns
}

// makeDropInDir creates the directory of the file dropIn, if the directory is missing and sshd's
// configuration would include the file. exists reports whether the directory exists afterwards.
func (c *Command) makeDropInDir(dropIn string) (exists bool, err error) {
	if !sshkeys.MissingDir(dropIn) {
		return true, nil
	}
	if !c.includes(dropIn) {
		return false, nil
	}
	dir := filepath.Dir(dropIn)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return false, fmt.Errorf("make the directory that sshd_config includes: %w", err)
	}
	selinux.LabelNew(dir)
	return true, os.Chmod(dir, 0o755) // the umask may have cleared bits of the mode
}

// lacksInclude reports whether sshd is known to be too old for the Include keyword. Such an sshd would
// refuse to start with an Include line.
func (c *Command) lacksInclude(ctx context.Context) bool {
	v := c.cfg.SSHD.Program(ctx).Version
	return v != sshkeys.Version{} && !v.AtLeast(8, 2)
}

func includeLine(dropIn string) string {
	return "Include " + filepath.Join(filepath.Dir(dropIn), "*.conf")
}

// explainUnread returns an error that says why sshd does not read the file dropIn, and how to fix that.
func (c *Command) explainUnread(ctx context.Context, dropIn string) error {
	if c.lacksInclude(ctx) && !c.includes(dropIn) {
		return fmt.Errorf("sshd %s cannot include %s: upgrade to OpenSSH 8.2 or later, "+
			"or run gnt-cluster modify --ssh-authorize=file", c.cfg.SSHD.Program(ctx).Version, dropIn)
	}
	return fmt.Errorf("sshd_config does not include %s: put this line at its beginning: %s", dropIn, includeLine(dropIn))
}
