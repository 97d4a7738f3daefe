package programs

import (
	"os"
	"path/filepath"
	"strings"

	"rolekey/internal/report/finding"
)

// names returns a function that rewrites the command names in the output of program p, or nil if no
// rewriting is needed. It applies when p is invoked under its own name, rather than as a subcommand of
// rolekey.
//
// The output normally keeps names such as gnt-node. If these names belong to Ganeti's programs on this
// machine, the function replaces them with the long form, such as "rolekey node".
func (p *program) names() func(string) string {
	if p.word != p.link {
		// p was itself invoked as gnt-*, so these names are Rolekey's on this machine.
		return nil
	}
	return func(text string) string {
		if !strings.Contains(text, "gnt-") || !foreign("gnt-cluster") {
			return text
		}
		return finding.ExpandCommandNames(text)
	}
}

// foreign reports whether a different program with the given name is installed in the directory of this
// executable. A link to this executable yields false.
func foreign(name string) bool {
	exe, err := os.Executable()
	if err != nil {
		return false
	}
	own, err := os.Stat(exe)
	other, missing := os.Stat(filepath.Join(filepath.Dir(exe), name))
	return err == nil && missing == nil && !os.SameFile(own, other)
}
