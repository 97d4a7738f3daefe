package ganeti

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
)

// KeyOrigin is the reason why a line of authorized_keys is attributed to Ganeti. It is empty for lines
// that are not Ganeti's.
type KeyOrigin string

// The reasons for attributing a key to Ganeti, from the most certain to the least.
const (
	// KeyListed means that the key is in the ganeti_pub_keys file of some node.
	KeyListed KeyOrigin = "listed"
	// KeyOnNode means that the key is a current or previous key of root on some node.
	KeyOnNode KeyOrigin = "on-node"
	// KeyRetired means that an adoption has already removed the key from authorized_keys on some node.
	KeyRetired KeyOrigin = "retired"
	// KeyNamedAfterNode means that the line looks like one written by Ganeti: it has a key type that
	// Ganeti supports, no options, and the comment root@NODE. Ganeti's key renewals leave such lines
	// behind.
	KeyNamedAfterNode KeyOrigin = "named-after-node"
)

// KeySet is the set of SSH keys attributed to Ganeti. It distinguishes Ganeti's lines in
// authorized_keys from all other lines.
type KeySet struct {
	origins  map[string]KeyOrigin // Ganeti's keys by fingerprint, as reported by master candidates
	claimed  map[string]KeyOrigin // Ganeti's keys by fingerprint, as reported by less trusted regular nodes
	comments map[string]bool
	machine  map[string]bool // fingerprints of the keys that root's ssh on some node offers by default
}

// CollectKeys builds the set of Ganeti's SSH keys from the nodes' reports. Some reports may be missing.
//
// An adoption removes Ganeti's keys from all nodes, so a regular node could lock a person out by
// reporting that person's key. Therefore, if no master candidate has reported a key, the key is
// attributed to Ganeti only in lines with the comment root@NODE.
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

	// A node that is down or was removed reports no keys, but its disk still has those in the record.
	for name, ids := range FindRecord(cfg, facts).MachineKeys {
		if facts[name].IsReported() {
			continue
		}
		for _, id := range ids {
			machine[id.Key.Fingerprint()] = true
		}
	}

	return KeySet{indexOrigins(candidates), indexOrigins(regular), comments, machine}
}

// indexOrigins maps the fingerprint of each Ganeti key in facts to its KeyOrigin. If several origins
// apply, the most certain one wins.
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

// FindOrigin returns the reason why an authorized_keys line is attributed to Ganeti, or "" if it is
// not.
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

// SplitLines splits the lines of one authorized_keys file into Ganeti's lines and the others, keeping
// their order. If one line is attributed to Ganeti, so are all other lines with the same key. The
// reason is that Machine.RetireKeys removes a key by fingerprint, and so removes all these lines
// together.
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

// IsMachineKey reports whether root's ssh on some node offers the key with this fingerprint by default.
func (s KeySet) IsMachineKey(fingerprint string) bool { return s.machine[fingerprint] }

// ListEmergencyKeys returns the fingerprints of the emergency keys that noded found on the machine
// described by f. Ganeti's keys and the nodes' own keys are left out. Recognizing such keys requires
// information from all nodes, so noded cannot filter them itself.
func (s KeySet) ListEmergencyKeys(f Facts) []string {
	_, kept := s.SplitLines(f.ListKeyLines())
	return ListFingerprints(slices.DeleteFunc(kept, func(l KeyLine) bool { return !f.isEmergencyKey(l) || s.IsMachineKey(l.Fingerprint) }))
}

// FindObstacle returns the reason why the machine refuses a key that would otherwise be an emergency key.
// It returns nil if noded has reported none, or is not certain.
func (f Facts) FindObstacle() *readiness.Obstacle {
	if f.KeyFiles == nil || f.KeyFiles.Obstacle.Describe() == "" || f.KeyFiles.Obstacle.IsUnsure {
		return nil
	}
	return f.KeyFiles.Obstacle
}

func (f Facts) isEmergencyKey(l KeyLine) bool {
	if f.KeyFiles == nil {
		// noded is stopped and cannot list emergency keys, so accept any line without options.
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
