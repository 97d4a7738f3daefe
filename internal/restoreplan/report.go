// Package restoreplan defines what a restore reports: how certain its map is, and who has access
// in the result.
package restoreplan

import (
	"time"

	"rolekey/cluster"
)

// Report is the part of a restore's answer that a recovery does not have.
type Report struct {
	Backup time.Time `json:"backup_time"`
	// Confirmed has the nodes that proved their identity and hold the map that the restore
	// continues from. If there are none, later removals may be undone.
	Confirmed []cluster.Name `json:"confirmed_by"`
	// Newer has the nodes that claim a newer map, or another map of the same version.
	Newer []cluster.Name `json:"newer"`
	// Reminds is set if status and verify warn that no node has confirmed the map.
	Reminds bool `json:"reminds"`

	People []Person `json:"people"`
	Nodes  []Node   `json:"nodes"`
	// NotFollowing says why nodes that answered do not follow the restored cluster.
	NotFollowing map[cluster.Name]string `json:"not_following"`
	Warnings     []string                `json:"warnings"`
	// ReplacedKeys are the digests of public recovery keys that only earlier maps list.
	ReplacedKeys []cluster.Digest `json:"replaced_recovery_keys,omitempty"`

	// Refusals are the reasons for which a dry run says that the restore would refuse.
	Refusals []Refusal `json:"refusals"`
	// Interrupted is set by a dry run if this machine has committed a restore, which the next
	// one completes. The report is empty then.
	Interrupted bool `json:"interrupted,omitempty"`
}

// Change compares an entry of the result with the backup.
type Change string

// The changes.
const (
	Unchanged Change = ""
	New       Change = "new"
	Removed   Change = "removed"
	Changed   Change = "changed"
)

// Person is a person or a user of the remote API. The unlock key has no name.
type Person struct {
	Name        string   `json:"name"`
	Change      Change   `json:"change"`
	Access      []string `json:"access"`
	Lost        []string `json:"lost,omitempty"`
	NewKeys     []string `json:"new_keys,omitempty"` // fingerprints of SSH keys
	RemovedKeys []string `json:"removed_keys,omitempty"`
	OtherLimits bool     `json:"other_limits,omitempty"` // its scope or its end has changed
}

// Node is a node of the result or of the backup. It has changed if it is another machine.
type Node struct {
	Name   cluster.Name `json:"name"`
	Change Change       `json:"change"`
	Role   string       `json:"role"` // in the result
}

// Reason says why a restore refuses.
type Reason string

// The reasons.
const (
	Member        Reason = "member" // this machine is in a cluster
	RunningMaster Reason = "running-master"
	NewerMap      Reason = "newer-map"
	RecoveryKey   Reason = "recovery-key"
)

// IsExpectedInRehearsal reports whether the reason only says that the cluster is alive.
func (r Reason) IsExpectedInRehearsal() bool { return r == Member || r == RunningMaster }

// Refusal is an error with which the restore ends.
type Refusal struct {
	Reason Reason         `json:"reason"`
	Error  *cluster.Error `json:"error"`
}
