package sshfiles

import (
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/internal/keyhistory"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

func (f *Files) openHistory() *keyhistory.History {
	h, err := keyhistory.Open(f.cfg.Paths, f.cfg.Cluster)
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
		keys, _ := f.present(set) // what cannot be read is reported when it is written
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
