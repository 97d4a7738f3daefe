package sshfiles

import (
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// unheard leaves out the keys that authorized_keys does not have, as long as this run of noded has heard
// nothing from the cluster. Its map may be older than the one that an earlier run has enforced: a disk
// that is full or read-only does not keep the newer one. Before the first run, there was no such map.
func (f *Files) unheard(set *sshd.Settings, t Trust, nodes []sshkeys.Authorized, people []sshkeys.Person) ([]sshkeys.Authorized, []sshkeys.Person) {
	f.keys.heard = f.keys.heard || t.Fresh || len(f.places().list()) == 0
	if f.keys.heard {
		return nodes, people
	}
	there, err := f.present(set)
	if err != nil {
		return nodes, people // what cannot be read may have them, and nobody must be locked out
	}
	left := 0
	keep := func(keys []cluster.SSHKey) []cluster.SSHKey {
		kept := slices.DeleteFunc(slices.Clone(keys), func(k cluster.SSHKey) bool { return !slices.ContainsFunc(there, k.Equal) })
		left += len(keys) - len(kept)
		return kept
	}
	nodes, people = slices.Clone(nodes), slices.Clone(people)
	for i := range nodes {
		nodes[i].Keys = keep(nodes[i].Keys)
	}
	for i := range people {
		people[i].Keys = keep(people[i].Keys)
	}
	if left > 0 {
		f.cfg.Log.Info("keys that authorized_keys does not have wait until this node hears from the cluster", zap.Int("keys", left))
	}
	return slices.DeleteFunc(nodes, func(n sshkeys.Authorized) bool { return len(n.Keys) == 0 }),
		slices.DeleteFunc(people, func(p sshkeys.Person) bool { return len(p.Keys) == 0 })
}

// present returns the keys of the cluster's block in all files that have one.
func (f *Files) present(set *sshd.Settings) (keys []cluster.SSHKey, err error) {
	nodes, people, err := f.written(set)
	for _, n := range nodes {
		keys = append(keys, n.Keys...)
	}
	for _, p := range people {
		keys = append(keys, p.Keys...)
	}
	return keys, err
}
