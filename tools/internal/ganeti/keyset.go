package ganeti

import (
	"slices"
	"strings"

	"rolekey/cluster"
)

// KeyOrigin says why a line of authorized_keys counts as Ganeti's. It is empty for other lines.
type KeyOrigin string

// The origins, from the most certain to the least.
const (
	// KeyListed is in ganeti_pub_keys of a node.
	KeyListed KeyOrigin = "listed"
	// KeyOnNode is a present or former key pair of root on a node.
	KeyOnNode KeyOrigin = "on-node"
	// KeyRetired was retired on a node.
	KeyRetired KeyOrigin = "retired"
	// KeyNamedAfterNode has the form of the lines that Ganeti writes: a type of Ganeti's, no options
	// and the comment root@NODE. Renewals leave such lines behind.
	KeyNamedAfterNode KeyOrigin = "named-after-node"
)

// KeySet tells Ganeti's lines of authorized_keys from all others.
type KeySet struct {
	origins  map[string]KeyOrigin // by fingerprint
	comments map[string]bool
}

// CollectKeys returns the keys of Ganeti that the facts of the nodes show. Nodes may be missing.
func CollectKeys(cfg Config, facts map[cluster.Name]Facts) KeySet {
	s := KeySet{map[string]KeyOrigin{}, map[string]bool{}}
	for _, n := range cfg.Nodes {
		short, _, _ := strings.Cut(string(n.Name), ".")
		s.comments["root@"+string(n.Name)], s.comments["root@"+short] = true, true
	}
	for _, f := range facts {
		s.addKeys(KeyRetired, ListFingerprints(f.Retired))
	}
	for _, f := range facts {
		s.addKeys(KeyOnNode, f.OwnKeys)
	}
	for _, f := range facts {
		s.addKeys(KeyListed, f.ListedKeys)
	}
	return s
}

func (s KeySet) addKeys(origin KeyOrigin, fingerprints []string) {
	for _, f := range fingerprints {
		s.origins[f] = origin
	}
}

// FindOrigin returns why a line is Ganeti's, or "".
func (s KeySet) FindOrigin(line KeyLine) KeyOrigin {
	if origin, ok := s.origins[line.Fingerprint]; ok {
		return origin
	}
	hasType := line.Type == "ssh-rsa" || line.Type == "ssh-dss" || strings.HasPrefix(line.Type, "ecdsa-sha2-")
	if hasType && !line.HasOptions && s.comments[strings.ToLower(line.Comment)] {
		return KeyNamedAfterNode
	}
	return ""
}

// SplitLines returns Ganeti's lines of one file and the others, each in their order. Keys are
// retired by fingerprint, so all lines with the same key are on the same side.
func (s KeySet) SplitLines(lines []KeyLine) (ganeti, others []KeyLine) {
	for _, line := range lines {
		if slices.ContainsFunc(lines, func(l KeyLine) bool { return l.Fingerprint == line.Fingerprint && s.FindOrigin(l) != "" }) {
			ganeti = append(ganeti, line)
		} else {
			others = append(others, line)
		}
	}
	return ganeti, others
}

// ListFingerprints returns the distinct fingerprints of lines, sorted.
func ListFingerprints(lines []KeyLine) []string {
	var list []string
	for _, line := range lines {
		list = append(list, line.Fingerprint)
	}
	slices.Sort(list)
	return slices.Compact(list)
}
