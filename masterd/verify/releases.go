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
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// releaseFile is the file with the release of its node.
const releaseFile = "ssconf_release_version"

// maxRelease limits the length of a release that a node reports, so that the others stay
// readable.
const maxRelease = 60

// checkReleases reports different releases, which mean that an upgrade is not complete.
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
		where = "the nodes with the older release" // which release is older is unknown
	}
	c.addFinding("WARNING", CodeNodeVersion, "cluster", "", "finish the upgrade on "+where+": the nodes run "+strings.Join(runs, "; ")).
		setRemedy(RepairNone, "install the newest release on %s, the master last", where)
}

var releaseForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(?:-(\d+)-g[0-9a-f]+|(~))?`)
})

// parseRelease parses a release such as 1.4.2, v1.4.2-7-g5cb99ee, which is seven commits later, or
// 1.4.2~rc1, which is earlier. It returns nil for other forms.
func parseRelease(release string) (list []int) {
	m := releaseForm().FindStringSubmatch(release)
	if m == nil {
		return nil
	}
	for part := range strings.SplitSeq(m[1], ".") {
		n, _ := strconv.Atoi(part) // digits; what is too large is the largest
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
