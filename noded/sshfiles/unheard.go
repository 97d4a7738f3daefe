package sshfiles

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// omitUnconfirmedKeys keeps a restarted noded from restoring revoked keys. The stored map may be older
// than the last map that noded enforced, because a full or read-only disk cannot store a new map.
//
// So until the map has been fresh once, the given nodes and people keep only the access that is already
// recorded on this node: in the key files, or in the saved list of keys that "noded deny" has blocked.
// If noded has never written keys, there is no such risk, and nothing is omitted.
func (f *Files) omitUnconfirmedKeys(set *sshd.Settings, t Trust, nodes []sshkeys.Authorized, people []sshkeys.Person) ([]sshkeys.Authorized, []sshkeys.Person) {
	f.keys.mayAddKeys = f.keys.mayAddKeys || t.Fresh || len(f.places().list()) == 0
	if f.keys.mayAddKeys {
		return nodes, people
	}

	there, err := f.readPresentKeys(set)
	if err != nil {
		// An unreadable file may contain the keys, so keep them all rather than lock anybody out.
		return nodes, people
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

// narrowPeople filters the keys of the given people. It keeps a key if the key already has a line in a
// key file, or an entry in f.keys.withheld. The restrictions of that line or entry are applied to the
// key. The result has one Person per key.
func (f *Files) narrowPeople(set *sshd.Settings, people []sshkeys.Person) (list []sshkeys.Person) {
	enforced := maps.Clone(f.keys.withheld)
	for _, path := range slices.Backward(f.listFiles(set)) { // in reverse, so that the target files take precedence
		lines, _ := f.readLimits(path) // the caller has already checked that the files are readable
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
