package sshfiles

import (
	"slices"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/internal/keyhistory"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

func (f *Files) openHistory() *keyhistory.History {
	h, err := keyhistory.Open(f.cfg.Paths, f.cfg.Cluster, f.cfg.Node)
	if err != nil {
		f.cfg.Log.Warn("only the keys of the stored maps are recognised outside the cluster's markers", zap.Error(err))
	}
	return h
}

// owner tells the cluster's lines from those of others.
func (f *Files) owner() sshkeys.Owner {
	return sshkeys.Owner{Cluster: f.cfg.Cluster, Listed: f.history().HasKey}
}

// recordMap adds the keys of a view to the history.
func (f *Files) recordMap(v *candmap.View) {
	if v.Map != nil {
		f.history().RecordMap(v.Map.Map)
	}
}

// recordBlock adds the keys that an earlier run has written to the history, once.
func (f *Files) recordBlock(set *sshd.Settings, at cluster.Version) {
	if !f.keys.recorded {
		keys, _ := f.readPresentKeys(set) // what cannot be read is reported when it is written
		f.history().RecordBlock(keys, at)
		f.keys.recorded = true
	}
}

// saveHistory logs only the first of a series of failures. Until a write succeeds the history is
// in memory.
func (f *Files) saveHistory() {
	err := f.history().Save()
	if err != nil && !f.keys.unsaved {
		f.cfg.Log.Warn("the history of keys cannot be saved", zap.Error(err))
	}
	f.keys.unsaved = err != nil
}

// ListLostKeys returns the keys with which people could log in to this node and must not any more,
// the latest first.
func (f *Files) ListLostKeys(v *candmap.View, t Trust) []cluster.SSHKey {
	ofPeople, _ := f.history().ListGivenKeys()
	return f.omitAdmitted(ofPeople, v, t)
}

// ListLostNodeKeys returns the keys that nodes had before they lost their role, the latest first. A
// shared key is among them when it has been replaced.
func (f *Files) ListLostNodeKeys(v *candmap.View, t Trust) []cluster.SSHKey {
	_, ofNodes := f.history().ListGivenKeys()
	return f.omitAdmitted(ofNodes, v, t)
}

// omitAdmitted deletes the keys of the people who may log in, and those that the map gives to
// candidates, even if their lines have expired or are not written.
func (f *Files) omitAdmitted(keys []cluster.SSHKey, v *candmap.View, t Trust) []cluster.SSHKey {
	admitted := map[string]bool{}
	for _, p := range f.People(v, t) {
		for _, k := range p.Keys {
			admitted[string(k.Blob)] = true
		}
	}
	if v.Map != nil && !sshd.ForbidsReach(v) {
		for _, c := range v.Map.Candidates {
			for _, k := range c.SSH {
				admitted[string(k.Blob)] = true
			}
		}
	}
	return slices.DeleteFunc(keys, func(k cluster.SSHKey) bool { return admitted[string(k.Blob)] })
}

// IsPersonKey reports whether a map that this node has held lists a key for a person.
func (f *Files) IsPersonKey(k cluster.SSHKey) bool { return f.history().HasPersonKey(k) }
