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
	origins  map[string]KeyOrigin // by fingerprint, as the candidates tell
	claimed  map[string]KeyOrigin // as the other nodes tell
	comments map[string]bool
	machine  map[string]bool // the fingerprints of machine keys
}

// CollectKeys returns the keys of Ganeti that the facts of the nodes show. Nodes may be missing.
// The word of a regular node counts only for lines with the comment root@NODE. Otherwise it could
// have a person's key retired on all nodes.
func CollectKeys(cfg Config, facts map[cluster.Name]Facts) KeySet {
	comments, machine := map[string]bool{}, map[string]bool{}
	var candidates, regular []Facts
	for _, n := range cfg.Nodes {
		short, _, _ := strings.Cut(string(n.Name), ".")
		comments["root@"+string(n.Name)], comments["root@"+short] = true, true
		for _, id := range ListIdentities(n, facts[n.Name]) {
			machine[id.Key.Fingerprint()] = true
		}
		if n.Candidate {
			candidates = append(candidates, facts[n.Name])
		} else {
			regular = append(regular, facts[n.Name])
		}
	}
	return KeySet{indexOrigins(candidates), indexOrigins(regular), comments, machine}
}

// indexOrigins returns the most certain origin of each key.
func indexOrigins(facts []Facts) map[string]KeyOrigin {
	origins := map[string]KeyOrigin{}
	add := func(origin KeyOrigin, list func(Facts) []string) {
		for _, f := range facts {
			for _, fingerprint := range list(f) {
				origins[fingerprint] = origin
			}
		}
	}
	add(KeyRetired, func(f Facts) []string { return append(ListFingerprints(f.Retired), f.RetiredEarlier...) })
	add(KeyOnNode, func(f Facts) []string { return f.OwnKeys })
	add(KeyListed, func(f Facts) []string { return f.ListedKeys })
	return origins
}

// FindOrigin returns why a line is Ganeti's, or "".
func (s KeySet) FindOrigin(line KeyLine) KeyOrigin {
	if origin, ok := s.origins[line.Fingerprint]; ok {
		return origin
	}
	namesNode := s.comments[strings.ToLower(line.Comment)]
	if origin, ok := s.claimed[line.Fingerprint]; ok && namesNode {
		return origin
	}
	hasType := line.Type == "ssh-rsa" || line.Type == "ssh-dss" || strings.HasPrefix(line.Type, "ecdsa-sha2-")
	if hasType && !line.HasOptions && namesNode {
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

// IsMachineKey reports whether root's ssh on a node offers a key by default.
func (s KeySet) IsMachineKey(fingerprint string) bool { return s.machine[fingerprint] }

// ListEmergencyKeys returns the fingerprints of the emergency keys that noded has found, except for
// those of Ganeti and of machines, which only the facts of all nodes show.
func (s KeySet) ListEmergencyKeys(f Facts) []string {
	_, kept := s.SplitLines(f.ListKeyLines())
	return ListFingerprints(slices.DeleteFunc(kept, func(l KeyLine) bool { return !f.isEmergencyKey(l) || s.IsMachineKey(l.Fingerprint) }))
}

func (f Facts) isEmergencyKey(l KeyLine) bool {
	if f.KeyFiles == nil || f.KeyFiles.Emergency == nil { // noded is stopped, or of an older release
		return !l.HasOptions
	}
	return slices.Contains(f.KeyFiles.Emergency, l.Fingerprint)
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
