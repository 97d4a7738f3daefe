package sshfiles

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// omitUnconfirmedKeys leaves out what the key files and the note of denied keys do not allow, as long as this run of
// noded has heard nothing from the cluster. Its map may be older than the one that an earlier run has
// enforced: a disk that is full or read-only does not keep the newer one. Before the first run, there was
// no such map.
func (f *Files) omitUnconfirmedKeys(set *sshd.Settings, t Trust, nodes []sshkeys.Authorized, people []sshkeys.Person) ([]sshkeys.Authorized, []sshkeys.Person) {
	f.keys.heard = f.keys.heard || t.Fresh || len(f.places().list()) == 0
	if f.keys.heard {
		return nodes, people
	}
	there, err := f.readPresentKeys(set)
	if err != nil {
		return nodes, people // what cannot be read may have them, and nobody must be locked out
	}
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i].Keys = slices.DeleteFunc(slices.Clone(n.Keys), func(k cluster.SSHKey) bool { return !slices.ContainsFunc(there, k.Equal) })
	}
	narrowed := f.narrowPeople(set, people)
	if left := len(listLimits(people)) - len(narrowed); left > 0 {
		f.cfg.Log.Info("keys of people that authorized_keys does not have wait until this node hears from the cluster", zap.Int("keys", left))
	}
	return slices.DeleteFunc(nodes, func(n sshkeys.Authorized) bool { return len(n.Keys) == 0 }), narrowed
}

// narrowPeople returns an entry for each key that has a line or is in the note, within the limits
// that it has there.
func (f *Files) narrowPeople(set *sshd.Settings, people []sshkeys.Person) (list []sshkeys.Person) {
	enforced := maps.Clone(f.keys.withheld)
	for _, path := range slices.Backward(f.listFiles(set)) { // the targets decide
		lines, _ := f.readLimits(path) // present has reported the error
		maps.Copy(enforced, lines)
	}
	for _, p := range people {
		for _, k := range p.Keys {
			l, known := enforced[sshkeys.Fingerprint(k)]
			if one, ok := l.narrowKey(p, k); known && ok && f.cfg.Now().Before(one.Until) {
				list = append(list, one)
			}
		}
	}
	return list
}

// readPresentKeys returns the keys of the cluster's block in all files that have one.
func (f *Files) readPresentKeys(set *sshd.Settings) (keys []cluster.SSHKey, err error) {
	nodes, people, err := f.readWrittenKeys(set)
	for _, n := range nodes {
		keys = append(keys, n.Keys...)
	}
	for _, p := range people {
		keys = append(keys, p.Keys...)
	}
	return keys, err
}
