package finding

import (
	"regexp"
	"strings"
	"sync"
)

// shortNames matches invocations of gnt-cluster, gnt-node and gnt-job in a text. Ganeti has programs
// with the same names.
var shortNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\w./-])gnt-(cluster|node|job)(\s+[a-z\[-])`)
})

// ExpandCommandNames rewrites the commands mentioned in text to their long form, so that "gnt-node list"
// becomes "rolekey node list". A name with a path, such as /usr/sbin/gnt-node, means Ganeti's program,
// and is kept.
func ExpandCommandNames(text string) string {
	if !strings.Contains(text, "gnt-") {
		return text
	}
	return shortNames().ReplaceAllString(text, "${1}rolekey ${2}${3}")
}
