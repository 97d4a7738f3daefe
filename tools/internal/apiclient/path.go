package apiclient

import (
	"net/url"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// CheckPath refuses a path of RAPI with a name that cannot be one of its segments. A server
// would take such a path for that of another object: node2/tags names the tags of node2.
func CheckPath(path string) error {
	path, _, _ = strings.Cut(path, "?")
	segments := strings.Split(path, "/")
	for i := 2; i < len(segments); i++ {
		name, err := url.PathUnescape(segments[i])
		if err != nil || name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
			return explainName(segments[i-1], name)
		}
	}
	return nil
}

// explainName returns the rule for the names in a collection of RAPI, which this name breaks.
func explainName(collection, name string) error {
	switch collection {
	case "administrators":
		return usageErrorf("%v", candmap.CheckPersonName(name))
	case "nodes":
		_, err := cluster.ParseName(name)
		return usageErrorf("%v", err)
	}
	return usageErrorf("name %.80q: want a name without /, other than . and ..", name)
}
