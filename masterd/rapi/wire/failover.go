package wire

import (
	"encoding/json"

	"rolekey/cluster"
)

// Failover is the body of a request to make another candidate the master.
type Failover struct {
	To string `json:"to"`
}

// FailoverDone is the response to a successful failover, and identifies the new master.
type FailoverDone struct {
	Master     cluster.Name `json:"master"`
	Previous   cluster.Name `json:"previous"`
	MapEpoch   uint64       `json:"map_epoch"` // epoch of the map that lists the new master
	MapVersion uint64       `json:"map_version"`
	Steps      []string     `json:"steps"` // human-readable list of the steps taken
}

// AuditLine is a line of an audit log, as docs/reference/audit-events.rst describes it.
type AuditLine = json.RawMessage

// Audit holds the most recent lines of a node's audit log, oldest first.
type Audit struct {
	Node  cluster.Name `json:"node"`
	Lines []AuditLine  `json:"lines"`
	More  bool         `json:"more"` // true if the current log file has older lines; rotated files are not considered
}
