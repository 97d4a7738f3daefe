package jobrun

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/jobend"
)

// LastKeys is the part of the JSON that says whether a change took the last key of a kind.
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

// ClusterChanged is the JSON of a change of the cluster.
type ClusterChanged struct {
	Job         int64              `json:"job"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	Incomplete  []string           `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
}

// ListNotLocked returns the nodes whose disks do not follow a change yet, by a job's results.
func ListNotLocked(job jobend.Job) []cluster.Name {
	names := []cluster.Name{}
	for _, name := range job.SelectResults(opcode.ResultNotLocked) {
		names = append(names, cluster.Name(name))
	}
	return names
}

// DescribeClusterChange returns the ClusterChanged of a job.
func DescribeClusterChange(job jobend.Job) ClusterChanged {
	return ClusterChanged{job.ID, job.Unreachable, job.ListIncomplete()}
}
