package state

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// This file defines what the replicated state keeps of the newest finished run of gnt-cluster verify.
// The status shows the open findings and the nodes that the run missed, and the next run repeats its
// failed logins. The record is separate from the job, so that the job can be archived like any other.
//
// A finding is open until its check has run again on its node, the check does not apply any more, or the
// node is removed or added again. So a run passes on the earlier findings whose checks it has not made.
//
// The types are a stored format.

// LevelLastVerify is the feature level from which the state stores a Result, and a job update may have a Coverage.
const LevelLastVerify = 13

// MaxVerifyLogins limits the failed logins that are stored, so that they fit into one raft entry.
const MaxVerifyLogins = 1000

// VerifyResult is the outcome of a verify job that ran to completion.
type VerifyResult struct {
	Job int64     `json:"job"`
	End time.Time `json:"end"`
	OK  bool      `json:"ok"` // the job found no error, or repaired every error

	// Findings holds the job's final findings. It is empty if the job stored none.
	Findings finding.List `json:"findings,omitempty"`

	// Nodes lists the nodes that Findings name or that the job missed, sorted by name.
	Nodes []VerifyNode `json:"nodes,omitempty"`

	FailedLogins []VerifyLogin `json:"failed_logins,omitempty"`

	// Open is copied from the Coverage. It is nil if the job ended below LevelOpenFindings. The errors and warnings
	// in Findings are then open until the next run.
	Open OpenFindings `json:"open,omitzero"`
}

// VerifyNode ties a name in a Result to a member of the cluster. The member may be renamed later, and another
// member may get the name.
type VerifyNode struct {
	Name cluster.Name `json:"name"`

	// ID is zero if the node had already left the cluster when the Result was made.
	ID cluster.NodeID `json:"id,omitzero"`

	// Added is when the node was added to the cluster. It changes if the node is removed and added again.
	Added time.Time `json:"added,omitzero"`

	// Missed is true if the job could not check the node, or could not check its masterd.
	Missed bool `json:"missed,omitempty"`
}

// VerifyCoverage is what a run of verify leaves for the next run to check.
type VerifyCoverage struct {
	// Missed lists the nodes that the run could not check, or whose masterd it could not check.
	Missed []cluster.NodeID `json:"missed,omitempty"`

	// FailedLogins lists the permitted logins whose most recent attempt failed, in this run or an
	// earlier one. It has at most MaxVerifyLogins entries.
	FailedLogins []VerifyLogin `json:"failed_logins,omitempty"`

	// Open lists the open findings of this run and of earlier ones. It is nil below LevelOpenFindings.
	Open OpenFindings `json:"open,omitzero"`
}

// FindLevel returns the feature level that c needs.
func (c *VerifyCoverage) FindLevel() int {
	if c.Open != nil {
		return LevelOpenFindings
	}
	return LevelLastVerify
}

// VerifyLogin is an SSH login from a master candidate to one address of a node.
type VerifyLogin struct {
	From    cluster.NodeID `json:"from"`
	To      cluster.NodeID `json:"to"`
	Address netip.Addr     `json:"address"`
}

// AddLogins appends each of the logins to c.FailedLogins, unless that list has it already or is full.
func (c *VerifyCoverage) AddLogins(logins ...VerifyLogin) {
	for _, l := range logins {
		if len(c.FailedLogins) < MaxVerifyLogins && !slices.Contains(c.FailedLogins, l) {
			c.FailedLogins = append(c.FailedLogins, l)
		}
	}
}
