// Package votes names the reasons for which a voter refuses to take part in an election.
package votes

// Refusal is why a voter refuses its vote to a server, or "". The values are sent to other nodes.
type Refusal string

// The reasons for a refusal.
const (
	Paused           Refusal = "paused"            // the server has asked too often
	MasterStays      Refusal = "master_stays"      // the master answers, and failover-by is master
	ContradictingLog Refusal = "contradicting_log" // the server's log contradicted committed entries
)
