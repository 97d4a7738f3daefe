package client

import (
	"net/url"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/tools/console"
)

// CheckPath returns an error if a segment of the RAPI path is empty, "." or "..", or contains an
// escaped slash or an invalid escape. The server would mistake such a path for that of another object:
// the node name "node2/tags" would address the tags of node2.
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

// explainName returns a usage error that states which naming rule the given name breaks. The
// parameter collection is the segment before the name in the API path, such as "nodes".
func explainName(collection, name string) error {
	switch collection {
	case "administrators":
		return console.UsageErrorf("%v", candmap.CheckPersonName(name))
	case "nodes":
		_, err := cluster.ParseName(name)
		return console.UsageErrorf("%v", err)
	}
	return console.UsageErrorf("name %.80q: want a name without /, other than . and ..", name)
}
