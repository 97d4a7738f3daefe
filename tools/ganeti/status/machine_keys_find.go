package status

import (
	"context"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
)

// The code in machine_keys*.go finds machine keys that give one node root access to another. A machine
// key is a private key that ssh offers by default when root runs it on a node.
//
// Demoting the node does not revoke such a key. Rolekey reports the key but does not remove it, because
// the site's administrators installed it.

const maxParallelKeySearches = 16

// MachineKey is an SSH key that root has on one node and that gives access to a different node.
type MachineKey struct {
	Fingerprint string     `json:"fingerprint"`
	Holders     []KeyPlace `json:"holders"` // the files that contain the private key
	Opens       []KeyPlace `json:"opens"`
	Dismissed   bool       `json:"dismissed"`

	identities []ganeti.Identity // identities[i] is the key as Holders[i] reported it
}

// KeyPlace is a file on a node.
type KeyPlace struct {
	Node cluster.Name `json:"node"`
	// File is the file's path. It is empty if sshd accepts the key although none of the site's
	// authorized_keys lines contains it.
	File string `json:"file"`
}

// MachineKeys is the outcome of Find. Keys lists the keys that give one node access to another. Unknown maps
// each node that could not be fully checked to the reason.
type MachineKeys struct {
	Keys     []MachineKey // sorted by fingerprint
	Unknown  map[cluster.Name]string
	Unproved []KeyPlace // private key files whose access could not be checked
}

// FindMachineKeys returns the keys with which root on one node can log in to another. On each inspected node, it
// looks for the other nodes' keys in the authorized_keys files, and asks sshd about keys that are in
// none of these files. It ignores Ganeti's own key lines, because "rolekey ganeti adopt" removes them.
func FindMachineKeys(ctx context.Context, cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts, machines map[cluster.Name]ganeti.Machine) MachineKeys {
	keys := collectKeys(cfg, facts)
	known := ganeti.CollectKeys(cfg, facts)
	names := slices.Sorted(maps.Keys(facts))
	r := MachineKeys{Keys: []MachineKey{}, Unknown: map[cluster.Name]string{}}
	for _, s := range task.Map(names, maxParallelKeySearches, func(name cluster.Name) *search {
		s := &search{node: name, facts: facts[name], known: known, files: map[string][]string{}}
		s.askSSHD(ctx, machines[name], s.matchLines(keys))
		return s
	}) {
		for i, k := range keys {
			for _, file := range slices.Compact(s.files[k.Fingerprint]) {
				keys[i].Opens = append(keys[i].Opens, KeyPlace{s.node, file})
			}
		}
		if len(s.unknown) > 0 {
			r.Unknown[s.node] = strings.Join(s.unknown, "; ")
		}
	}
	r.Keys = append(r.Keys, slices.DeleteFunc(keys, func(k MachineKey) bool { return len(k.Opens) == 0 })...)

	for _, n := range cfg.Nodes {
		for _, file := range ganeti.ListUnprovedFiles(n, facts[n.Name]) {
			r.Unproved = append(r.Unproved, KeyPlace{n.Name, file})
		}
	}
	return r
}

// collectKeys returns the SSH keys that root has on the nodes, sorted by fingerprint. Normally it uses
// the keys that each node reports.
//
// It falls back to the keys that were saved earlier in ganeti.Record in two cases: a node does not
// report its keys, or a node cannot prove with a signature that it still has a saved key.
func collectKeys(cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts) (keys []MachineKey) {
	record := ganeti.FindRecord(cfg, facts)
	held := map[cluster.Name][]ganeti.Identity{}
	byFingerprint := map[string]MachineKey{}

	maps.Copy(held, record.MachineKeys)
	for _, n := range cfg.Nodes {
		if f := facts[n.Name]; f.IsReported() {
			held[n.Name] = ganeti.ListIdentities(n, f)
			unproved := ganeti.ListUnprovedFiles(n, f)
			for _, id := range record.MachineKeys[n.Name] {
				isHeld := slices.ContainsFunc(held[n.Name], func(other ganeti.Identity) bool { return other.Key.Equal(id.Key) })
				if !isHeld && slices.Contains(unproved, id.File) {
					held[n.Name] = append(held[n.Name], id)
				}
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(held)) {
		for _, id := range held[name] {
			k := byFingerprint[id.Key.Fingerprint()]
			k.Fingerprint = id.Key.Fingerprint()
			k.Holders = append(k.Holders, KeyPlace{name, id.File})
			k.identities = append(k.identities, id)
			k.Dismissed = slices.Contains(record.Dismissed, k.Fingerprint)
			byFingerprint[k.Fingerprint] = k
		}
	}

	return slices.SortedFunc(maps.Values(byFingerprint), func(a, b MachineKey) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
}

// IndexByHolder groups r.Keys by the node that has the private key, which is the format of
// ganeti.Record.MachineKeys. It returns nil if there are no keys.
func (r MachineKeys) IndexByHolder() (held map[cluster.Name][]ganeti.Identity) {
	for _, k := range r.Keys {
		if held == nil {
			held = map[cluster.Name][]ganeti.Identity{}
		}
		for i, h := range k.Holders {
			held[h.Node] = append(held[h.Node], k.identities[i])
		}
	}
	return held
}

// search holds the state of the search for other nodes' keys that give access to one node.
type search struct {
	node    cluster.Name
	facts   ganeti.Facts
	known   ganeti.KeySet
	files   map[string][]string // key fingerprint -> files that authorize the key
	unknown []string
}

// matchLines looks for other nodes' keys in the authorized_keys lines of s.node, and records the
// matches in s.files. It returns the keys that match no line, so that the caller can ask sshd about
// them.
//
// Ganeti's file ganeti_pub_keys lists a key for every node, which would mean many queries to sshd. So
// these keys are returned only if sshd may get keys from a source other than files.
func (s *search) matchLines(keys []MachineKey) (unlisted []cluster.SSHKey) {
	retired, _ := s.known.SplitLines(s.facts.Authorized)
	for _, k := range keys {
		if !slices.ContainsFunc(k.Holders, func(h KeyPlace) bool { return h.Node != s.node }) {
			continue
		}

		isListed := false
		for _, line := range s.facts.ListKeyLines() {
			if !slices.ContainsFunc(k.identities, func(id ganeti.Identity) bool { return id.IsAdmittedBy(line) }) {
				continue
			}
			isListed = true
			if !slices.Contains(retired, line) {
				s.files[k.Fingerprint] = append(s.files[k.Fingerprint], line.File)
			}
		}

		if !isListed && (s.hasOtherSource() || s.known.FindOrigin(ganeti.KeyLine{Fingerprint: k.Fingerprint}) != ganeti.KeyListed) {
			unlisted = append(unlisted, k.identities[0].Key)
		}
	}
	return unlisted
}

func (s *search) hasOtherSource() bool {
	return s.facts.KeyFiles != nil && s.facts.KeyFiles.HasOtherSource
}

func (s *search) askSSHD(ctx context.Context, m ganeti.Machine, keys []cluster.SSHKey) {
	if s.facts.KeyFiles == nil {
		s.unknown = []string{"its noded does not run, or cannot read sshd's configuration"}
		return
	}

	s.unknown = slices.Clone(s.facts.KeyFiles.Problems)
	if len(keys) == 0 {
		return
	}

	answers, err := m.AskSSHD(ctx, keys)
	for _, k := range keys {
		if answers[k.Fingerprint()] {
			s.files[k.Fingerprint()] = []string{""}
		}
	}

	switch {
	case err != nil:
		s.unknown = append(s.unknown, "its sshd was not asked: "+err.Error())
	case len(answers) < len(keys) && s.hasOtherSource():
		s.unknown = append(s.unknown, "its sshd accepts keys that no file lists, and has not answered")
	}
}
