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

// Limits on how much one node can add to the report. A job's log has a maximum size, so without them a
// node could crowd out the findings about other nodes.
const (
	maxFindings = 30   // findings per severity and node (or other object)
	maxText     = 1000 // bytes in the text of one finding
	maxRemedy   = 1200
	maxFiles    = 64 // derived files accepted from one node's report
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

// selectDerivedFiles returns up to maxFiles entries of f.Files, keeping only the ssconf files, which
// nodes derive from the map. Any other name that a node sent would be reported as missing on all other
// nodes.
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
