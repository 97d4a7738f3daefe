package dispatch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// shortNames matches invocations of gnt-cluster, gnt-node and gnt-job in a text. Ganeti has programs
// with the same names.
var shortNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\w./-])gnt-(cluster|node|job)(\s+[a-z\[-])`)
})

// ExpandNames rewrites the commands mentioned in text to their long form, so that "gnt-node list"
// becomes "rolekey node list".
func ExpandNames(text string) string {
	if !strings.Contains(text, "gnt-") {
		return text
	}
	return shortNames().ReplaceAllString(text, "${1}rolekey ${2}${3}")
}

// names returns the function that rewrites the commands mentioned in p's output when p is invoked
// directly rather than through rolekey. The function keeps the familiar gnt-* names, unless they belong
// to Ganeti on this machine, in which case it applies ExpandNames. A nil result means no rewriting.
func (p *program) names() func(string) string {
	if p.word != p.link {
		// p was itself invoked as gnt-*, so these names are Rolekey's on this machine.
		return nil
	}
	return func(text string) string {
		if !strings.Contains(text, "gnt-") || !foreign("gnt-cluster") {
			return text
		}
		return ExpandNames(text)
	}
}

// foreign reports whether the directory of this executable contains a file called name that is a
// different program, not a link to this one.
func foreign(name string) bool {
	exe, err := os.Executable()
	if err != nil {
		return false
	}
	own, err := os.Stat(exe)
	other, missing := os.Stat(filepath.Join(filepath.Dir(exe), name))
	return err == nil && missing == nil && !os.SameFile(own, other)
}
