package wire

// AllowRestart is the body of a request to let the pending restarts of a systemd unit proceed even
// though the unit is down, or its state is unknown, on other nodes.
type AllowRestart struct {
	Unit   string `json:"unit"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// AllowedRestarts is the response to AllowRestart, and lists the restarts that the request unblocks.
type AllowedRestarts struct {
	Unit    string            `json:"unit"`
	Nodes   []string          `json:"nodes"`   // nodes that will restart the unit, one at a time; empty if none was blocked
	Ignored []RestartObstacle `json:"ignored"` // the obstacles that the restarts will ignore
}

// RestartObstacle describes a node that blocks the restarts of a systemd unit on other nodes, because
// the unit is down there or its state is unknown.
type RestartObstacle struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}
