// Package votes defines the reasons for which a voter refuses to take part in a raft election.
package votes

// Refusal is the reason why a voter refuses to vote for a raft server. It is empty if the voter does
// not refuse. The values are sent to other nodes.
type Refusal string

// The reasons for refusing a vote.
const (
	Paused           Refusal = "paused"            // the server has requested votes too often
	MasterStays      Refusal = "master_stays"      // the master still answers, and the failover-by setting is "master"
	ContradictingLog Refusal = "contradicting_log" // the server's log contradicted committed entries
)
