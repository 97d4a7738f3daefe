package core

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/jobresult"
)

// LastKeys is part of a command's JSON output. It says whether the change has left no administrator who
// can log in to the master. It also says whether the change has removed the last recipient key (a
// public key to which backups are encrypted).
type LastKeys struct {
	LastLogin     bool `json:"last_login,omitempty"` // no administrator can log in to the master afterwards
	LastRecipient bool `json:"last_recipient,omitempty"`
}

// DecodeLastKeys reads LastKeys from a job's result.
func DecodeLastKeys(job jobresult.Job) LastKeys {
	return LastKeys{
		LastLogin:     len(job.SelectResults(opcode.ResultLastLogin)) > 0,
		LastRecipient: len(job.SelectResults(opcode.ResultLastRecipient)) > 0,
	}
}

// ClusterChanged is the JSON output of a command that changes the cluster.
type ClusterChanged struct {
	Job         int64              `json:"job"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	// Incomplete lists the nodes on which part of the change is not done. Unreachable nodes are listed
	// separately.
	Incomplete []string `json:"incomplete,omitempty"`
}

// ListNotLocked is for a job that has changed the autolock setting or the keys for unlocking. It
// returns the candidates that have not yet applied the change to their disks, according to the job's
// results.
func ListNotLocked(job jobresult.Job) []cluster.Name {
	names := []cluster.Name{}
	for _, name := range job.SelectResults(opcode.ResultNotLocked) {
		names = append(names, cluster.Name(name))
	}
	return names
}

// DescribeClusterChange builds the JSON output for a job that has changed the cluster.
func DescribeClusterChange(job jobresult.Job) ClusterChanged {
	return ClusterChanged{job.ID, job.Unreachable, job.ListIncomplete()}
}
