package ganeti

import (
	"slices"
	"time"

	"rolekey/cluster"
)

// RecordFormat is the version of the format in which a Record is stored.
const RecordFormat = 1

// KeyManager says who distributes root's keys to the nodes when Rolekey does not.
type KeyManager string

// The possible values of KeyManager.
const (
	// ManagedByGaneti means that Ganeti distributes the keys: its modify_ssh_setup flag is on.
	ManagedByGaneti KeyManager = "ganeti"
	// ManagedBySite means that Ganeti's modify_ssh_setup flag is off, and the operators distribute the
	// keys with their own tools or by hand.
	ManagedBySite KeyManager = "site"
)

// Record is the takeover record. It stores what a full adoption found out about the Ganeti cluster,
// above all who managed root's SSH keys before. Every node has a copy, so that "rolekey ganeti release"
// can read it even when Rolekey has no majority, and after a master failover.
type Record struct {
	Format  int       `json:"format"`  // RecordFormat, or 0 if no record is stored
	UUID    string    `json:"uuid"`    // UUID of the Ganeti cluster
	Changed time.Time `json:"changed"` // time of the last change; if copies differ, the newest wins

	// KeysBy says who managed root's keys before the adoption. It is empty if Rolekey 0.3.0 adopted the
	// cluster.
	KeysBy KeyManager `json:"keys_by,omitempty"`

	// MachineKeys holds each node's own SSH keys, limited to the keys that gave access to another node
	// at the last check. It is the fallback for nodes that cannot be asked, because they are
	// unresponsive or Ganeti has removed them. It is also used if a node still has a key file but fails
	// to sign with the key.
	MachineKeys map[cluster.Name][]Identity `json:"machine_keys,omitempty"`

	// Dismissed holds the fingerprints of the nodes' own keys that the administrator has accepted with
	// "rolekey ganeti dismiss", so that they cause no warning.
	Dismissed []string `json:"dismissed,omitempty"`
}

// IsStored reports whether r is an actual record rather than the zero value.
func (r Record) IsStored() bool { return r.Format != 0 }

// MakeSuccessor returns a copy of r to be stored as its next version. The copy's Changed time is later
// than r's even if the clock is behind.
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

// FindRecord returns the newest Record stored on Ganeti's master candidates, or the zero Record if
// there is none. Records on regular nodes are not trusted. With a forged Record, such a node could make
// "rolekey ganeti release" restore the node's previous access.
func FindRecord(cfg Config, facts map[cluster.Name]Facts) (newest Record) {
	for _, n := range cfg.Nodes {
		if r := facts[n.Name].Record; n.Candidate && r.UUID == cfg.UUID && r.Changed.After(newest.Changed) {
			newest = r
		}
	}
	return newest
}
