package jobrun

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/jobend"
)

// LastKeys is the part of a command's JSON output that says whether the change removed the last
// administrator login to the master, or the last recipient key.
type LastKeys struct {
	LastLogin     bool `json:"last_login,omitempty"` // no administrator can log in to the master afterwards
	LastRecipient bool `json:"last_recipient,omitempty"`
}

// DecodeLastKeys reads LastKeys from a job's result.
func DecodeLastKeys(job jobend.Job) LastKeys {
	return LastKeys{
		LastLogin:     len(job.SelectResults(opcode.ResultLastLogin)) > 0,
		LastRecipient: len(job.SelectResults(opcode.ResultLastRecipient)) > 0,
	}
}

// ClusterChanged is the JSON output of a command that changes the cluster.
type ClusterChanged struct {
	Job         int64              `json:"job"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	// Incomplete lists the nodes, besides the unreachable ones, on which part of the change is not
	// done.
	Incomplete []string `json:"incomplete,omitempty"`
}

// ListNotLocked returns the candidates that, according to the job's results, have not yet applied a
// change of autolock or its keys to their disks.
func ListNotLocked(job jobend.Job) []cluster.Name {
	names := []cluster.Name{}
	for _, name := range job.SelectResults(opcode.ResultNotLocked) {
		names = append(names, cluster.Name(name))
	}
	return names
}

// DescribeClusterChange builds the JSON output for a job that has changed the cluster.
func DescribeClusterChange(job jobend.Job) ClusterChanged {
	return ClusterChanged{job.ID, job.Unreachable, job.ListIncomplete()}
}
