package ganeti

import (
	"slices"
	"time"

	"rolekey/cluster"
)

// RecordFormat is the version of a stored Record.
const RecordFormat = 1

// KeyManager says who distributes root's keys to the nodes when Rolekey does not.
type KeyManager string

// The managers of keys.
const (
	// ManagedByGaneti means that Ganeti's modify_ssh_setup is on.
	ManagedByGaneti KeyManager = "ganeti"
	// ManagedBySite means that it is off: the site distributes the keys, with a program or by hand.
	ManagedBySite KeyManager = "site"
)

// Record is what a full adoption has found. Every node has a copy, so that a release can read it
// without Rolekey's majority, and after a failover.
type Record struct {
	Format  int       `json:"format"`  // 0: there is no record
	UUID    string    `json:"uuid"`    // of Ganeti's cluster
	Changed time.Time `json:"changed"` // the newest copy counts
	// KeysBy is empty if release 0.3.0 has adopted the cluster.
	KeysBy KeyManager `json:"keys_by,omitempty"`
	// MachineKeys has the keys by which each node has last opened another. They count for a node that
	// does not answer, or that Ganeti has removed.
	MachineKeys map[cluster.Name][]Identity `json:"machine_keys,omitempty"`
	// Dismissed has the fingerprints of the machine keys that root accepts.
	Dismissed []string `json:"dismissed,omitempty"`
}

// IsStored reports whether there is a record.
func (r Record) IsStored() bool { return r.Format != 0 }

// MakeSuccessor returns a copy that is newer than r, whatever the clock says.
func (r Record) MakeSuccessor(cfg Config, now time.Time) Record {
	r.Format = RecordFormat
	r.UUID = cfg.UUID
	r.Dismissed = slices.Clone(r.Dismissed)
	r.Changed = r.Changed.Add(time.Second)
	if now.After(r.Changed) {
		r.Changed = now.UTC()
	}
	return r
}

// FindRecord returns the newest record of Ganeti's candidates. That of a regular node does not count:
// it could have a release give that node its former access back.
func FindRecord(cfg Config, facts map[cluster.Name]Facts) (newest Record) {
	for _, n := range cfg.Nodes {
		if r := facts[n.Name].Record; n.Candidate && r.UUID == cfg.UUID && r.Changed.After(newest.Changed) {
			newest = r
		}
	}
	return newest
}
