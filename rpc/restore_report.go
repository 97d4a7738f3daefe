package rpc

import (
	"time"

	"rolekey/cluster"
)

// This file defines the report of a restore from a backup: whether nodes confirmed that the restore
// starts from the newest candidate map, and who has access in the restored cluster.

// RestoreReport holds the information that a restore from a backup returns in addition to the result of an
// ordinary recovery.
type RestoreReport struct {
	Backup time.Time `json:"backup_time"`

	// Confirmed lists the nodes that proved their identity and hold the candidate map from which the
	// restore continues. If it is empty, the restore may undo removals that were made after that map.
	Confirmed []cluster.Name `json:"confirmed_by"`

	// Newer lists the nodes that claim to hold a newer map than the restore starts from, or a different
	// map with the same version.
	Newer []cluster.Name `json:"newer"`

	// Reminds is true if, after the restore, the status and verify commands will warn that no node
	// confirmed the restored map.
	Reminds bool `json:"reminds"`

	People []RestorePerson `json:"people"`
	Nodes  []RestoreNode   `json:"nodes"`

	// NotFollowing lists the nodes that responded but do not accept the restored cluster's map, each
	// with the reason.
	NotFollowing map[cluster.Name]string `json:"not_following"`
	Warnings     []string                `json:"warnings"`

	// ReplacedKeys holds the digests of superseded public recovery keys, which only earlier maps list.
	ReplacedKeys []cluster.Digest `json:"replaced_recovery_keys,omitempty"`

	// Refusals is set by a dry run, and lists the reasons why a real restore would be refused.
	Refusals []RestoreRefusal `json:"refusals"`

	// Interrupted is set by a dry run if an earlier restore on this machine was committed but not
	// finished. The next restore will complete it. The rest of the report is then empty.
	Interrupted bool `json:"interrupted,omitempty"`
}

// RestoreChange describes how a person or a node in the restored cluster differs from the backup.
type RestoreChange string

// The ways in which a restored person or node can differ from the backup.
const (
	RestoreUnchanged RestoreChange = ""
	RestoreNew       RestoreChange = "new"
	RestoreRemoved   RestoreChange = "removed"
	RestoreChanged   RestoreChange = "changed"
)

// RestorePerson describes the access of an administrator or a remote API user after a restore. An entry with
// an empty Name represents the cluster's unlock key.
type RestorePerson struct {
	Name        string        `json:"name"`
	Change      RestoreChange `json:"change"`
	Access      []string      `json:"access"`
	Lost        []string      `json:"lost,omitempty"`
	NewKeys     []string      `json:"new_keys,omitempty"` // fingerprints of SSH keys
	RemovedKeys []string      `json:"removed_keys,omitempty"`
	OtherLimits bool          `json:"other_limits,omitempty"` // true if the person's scope or expiry time has changed
}

// RestoreNode describes a node that is in the restored cluster or in the backup. Its Change is Changed if the
// node is a different machine than in the backup.
type RestoreNode struct {
	Name   cluster.Name  `json:"name"`
	Change RestoreChange `json:"change"`
	Role   string        `json:"role"` // the node's role in the restored cluster
}

// RestoreReason identifies why a restore is refused.
type RestoreReason string

// The reasons for refusing a restore.
const (
	ReasonMember        RestoreReason = "member" // this machine already belongs to a cluster
	ReasonRunningMaster RestoreReason = "running-master"
	ReasonNewerMap      RestoreReason = "newer-map"
	ReasonRecoveryKey   RestoreReason = "recovery-key"
)

// IsExpectedInRehearsal reports whether r merely means that the cluster is still running, which is
// normal when a restore is rehearsed with a dry run.
func (r RestoreReason) IsExpectedInRehearsal() bool {
	return r == ReasonMember || r == ReasonRunningMaster
}

// RestoreRefusal is an error that stops a restore, together with its machine-readable reason.
type RestoreRefusal struct {
	Reason RestoreReason  `json:"reason"`
	Error  *cluster.Error `json:"error"`
}
