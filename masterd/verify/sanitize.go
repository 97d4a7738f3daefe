package verify

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/rpc"
)

// Bounds on what a node can make the report say, so that it hides nothing that is
// said of others: the log of a job is limited.
const (
	maxFindings = 30   // of one severity, about one node
	maxText     = 1000 // bytes of one
	maxRemedy   = 1200
	maxFiles    = 64 // names of derived files of one node
)

// sanitizeText turns a text that may come from a node into one printable line of limited length,
// so that it cannot control the terminal.
func sanitizeText(text string) string {
	return safetext.Shorten(replaceUnprintable(joinLines(text)), maxText)
}

func replaceUnprintable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}

func joinLines(text string) string { return strings.Join(strings.Fields(text), " ") }

// quoteWord quotes a name or a path for a command that the user may copy.
func quoteWord(word string) string { return safetext.QuoteWord(replaceUnprintable(word)) }

var derivedName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^ssconf_[a-z_]{1,64}$`) })

// selectDerivedFiles returns the files in an answer that nodes can derive from the map. Any other
// name would be reported as missing on all other nodes.
func selectDerivedFiles(f rpc.NodeFacts) map[string]cluster.Digest {
	out := map[string]cluster.Digest{}
	for _, name := range slices.Sorted(maps.Keys(f.Files)) {
		if len(out) < maxFiles && derivedName().MatchString(name) {
			out[name] = f.Files[name]
		}
	}
	return out
}

// reportOmitted reports how many findings were omitted for each object.
func (c *check) reportOmitted() {
	const text = "some findings are not shown, because there are too many about one node or person"
	omitted := false
	for _, about := range slices.Sorted(maps.Keys(c.counts)) {
		if n := c.counts[about] - maxFindings; n > 0 {
			omitted = true
			if c.admitLine(text) {
				c.writeRemark(strconv.Itoa(n) + " more of '" + about + "' are not shown.")
			}
		}
	}
	if omitted {
		c.notices = append(c.notices, makeNotice(text))
	}
}
