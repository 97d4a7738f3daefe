package verify

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// releaseFile is the name of the ssconf file that contains the release which a node runs.
const releaseFile = "ssconf_release_version"

// maxRelease is the length in bytes to which a node's release string is cut, so that one long string
// cannot crowd the other nodes' releases out of a message.
const maxRelease = 60

// checkReleases warns if the nodes run different releases, which means that an upgrade is unfinished.
func (c *check) checkReleases() {
	users := map[string][]string{}
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		r := safetext.CutToValidUTF8(a.Software, maxRelease)
		users[r] = append(users[r], string(n.Name))
	})
	if len(users) < 2 {
		return
	}

	releases := slices.SortedFunc(maps.Keys(users), compareReleases)
	var runs, behind []string
	for i, r := range releases {
		runs = append(runs, cmp.Or(r, "unknown")+" on "+joinNames(users[r]))
		if i < len(releases)-1 {
			behind = append(behind, users[r]...)
		}
	}

	where := joinNames(behind)
	if slices.ContainsFunc(releases, func(r string) bool { return parseRelease(r) == nil }) {
		where = "the nodes with the older release" // the releases cannot be ordered, so list no nodes
	}
	c.addFinding("WARNING", wire.CodeNodeVersion, "cluster", "", "finish the upgrade on "+where+": the nodes run "+strings.Join(runs, "; ")).
		setRemedy(RepairNone, "install the newest release on %s, the master last", where)
}

var releaseForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(?:-(\d+)-g[0-9a-f]+|(~))?`)
})

// parseRelease converts a release string into a list of numbers that sorts in release order. It accepts
// forms such as 1.4.2, v1.4.2-7-g5cb99ee (seven commits after 1.4.2) and 1.4.2~rc1 (before 1.4.2), and
// returns nil for other forms.
func parseRelease(release string) (list []int) {
	m := releaseForm().FindStringSubmatch(release)
	if m == nil {
		return nil
	}

	for part := range strings.SplitSeq(m[1], ".") {
		n, _ := strconv.Atoi(part) // part is all digits; on overflow Atoi returns the largest int
		list = append(list, n)
	}
	for len(list) < 4 {
		list = append(list, 0)
	}

	if m[3] != "" {
		return append(list, -1)
	}
	later, _ := strconv.Atoi(cmp.Or(m[2], "0"))
	return append(list, later)
}

func compareReleases(a, b string) int {
	return cmp.Or(slices.Compare(parseRelease(a), parseRelease(b)), strings.Compare(a, b))
}
