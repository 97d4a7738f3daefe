// Package machinekeys finds the keys that root's ssh on one node offers by default, and that open
// another node. No demotion revokes such a key. Rolekey only reports it, because the site has put it there.
package machinekeys

import (
	"context"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/internal/ganeti"
)

const maxParallel = 16

// Key is a machine key that opens a node other than the one that has it.
type Key struct {
	Fingerprint string  `json:"fingerprint"`
	Holders     []Place `json:"holders"` // of the private half
	Opens       []Place `json:"opens"`
	Dismissed   bool    `json:"dismissed"`

	identities []ganeti.Identity // of the holders
}

// Place is a file on a node.
type Place struct {
	Node cluster.Name `json:"node"`
	File string       `json:"file"` // empty: sshd accepts the key, and no line of the site has it
}

// Result has the keys that were found, and says for each node why others may open it.
type Result struct {
	Keys     []Key // sorted by fingerprint
	Unknown  map[cluster.Name]string
	Unproved []Place // private keys of which it is not known what they open
}

// Find compares the machine keys of all nodes with the key files of those that have facts, and asks
// their sshd about the keys that no file has. It leaves out the lines that an adoption retires.
func Find(ctx context.Context, cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts, machines map[cluster.Name]ganeti.Machine) Result {
	keys := collectKeys(cfg, facts)
	known := ganeti.CollectKeys(cfg, facts)
	names := slices.Sorted(maps.Keys(facts))
	r := Result{Keys: []Key{}, Unknown: map[cluster.Name]string{}}
	for _, s := range task.Map(names, maxParallel, func(name cluster.Name) *search {
		s := &search{node: name, facts: facts[name], known: known, files: map[string][]string{}}
		s.askSSHD(ctx, machines[name], s.matchLines(keys))
		return s
	}) {
		for i, k := range keys {
			for _, file := range slices.Compact(s.files[k.Fingerprint]) {
				keys[i].Opens = append(keys[i].Opens, Place{s.node, file})
			}
		}
		if len(s.unknown) > 0 {
			r.Unknown[s.node] = strings.Join(s.unknown, "; ")
		}
	}
	r.Keys = append(r.Keys, slices.DeleteFunc(keys, func(k Key) bool { return len(k.Opens) == 0 })...)

	for _, n := range cfg.Nodes {
		for _, file := range ganeti.ListUnprovedFiles(n, facts[n.Name]) {
			r.Unproved = append(r.Unproved, Place{n.Name, file})
		}
	}
	return r
}

// collectKeys takes the keys of a node from the record if the node does not tell them, or cannot
// prove them again.
func collectKeys(cfg ganeti.Config, facts map[cluster.Name]ganeti.Facts) (keys []Key) {
	record := ganeti.FindRecord(cfg, facts)
	held := map[cluster.Name][]ganeti.Identity{}
	byFingerprint := map[string]Key{}

	maps.Copy(held, record.MachineKeys)
	for _, n := range cfg.Nodes {
		if f := facts[n.Name]; f.KeepsRecord {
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
			k.Holders = append(k.Holders, Place{name, id.File})
			k.identities = append(k.identities, id)
			k.Dismissed = slices.Contains(record.Dismissed, k.Fingerprint)
			byFingerprint[k.Fingerprint] = k
		}
	}

	return slices.SortedFunc(maps.Values(byFingerprint), func(a, b Key) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
}

// IndexByHolder returns the keys as the record has them.
func (r Result) IndexByHolder() (held map[cluster.Name][]ganeti.Identity) {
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

// search finds the keys that open one node.
type search struct {
	node    cluster.Name
	facts   ganeti.Facts
	known   ganeti.KeySet
	files   map[string][]string // by fingerprint
	unknown []string
}

// matchLines notes the lines with keys of other nodes, and returns the keys about which sshd must be
// asked. Each node has a key of Ganeti's, so those are offered only where the files may be incomplete.
func (s *search) matchLines(keys []Key) (unlisted []cluster.SSHKey) {
	retired, _ := s.known.SplitLines(s.facts.Authorized)
	for _, k := range keys {
		if !slices.ContainsFunc(k.Holders, func(h Place) bool { return h.Node != s.node }) {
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
		s.unknown = []string{"its noded does not run, is older than this one, or cannot read sshd's configuration"}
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
