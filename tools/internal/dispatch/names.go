package dispatch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// shortNames matches the command lines in a text that begin with a name which Ganeti has,
// too.
var shortNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\w./-])gnt-(cluster|node|job)(\s+[a-z\[-])`)
})

// ExpandNames has the command lines in a text begin with rolekey.
func ExpandNames(text string) string {
	if !strings.Contains(text, "gnt-") {
		return text
	}
	return shortNames().ReplaceAllString(text, "${1}rolekey ${2}${3}")
}

// names returns what changes the texts of a program that was called by its own name. That is
// how users know the commands, unless the short names on this machine are Ganeti's.
func (p *program) names() func(string) string {
	if p.word != p.link {
		return nil // it is one of the short names
	}
	return func(text string) string {
		if !strings.Contains(text, "gnt-") || !foreign("gnt-cluster") {
			return text
		}
		return ExpandNames(text)
	}
}

// foreign reports whether a file beside this program has the name, and is another program.
func foreign(name string) bool {
	exe, err := os.Executable()
	if err != nil {
		return false
	}
	own, err := os.Stat(exe)
	other, missing := os.Stat(filepath.Join(filepath.Dir(exe), name))
	return err == nil && missing == nil && !os.SameFile(own, other)
}
