package wire

// AllowRestart asks that the due restarts of a unit go on although it is down or unknown on other
// nodes.
type AllowRestart struct {
	Unit   string `json:"unit"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// AllowedRestarts says what root's override covers.
type AllowedRestarts struct {
	Unit    string            `json:"unit"`
	Nodes   []string          `json:"nodes"`   // that restart the unit, one at a time; none: no restart is blocked
	Ignored []RestartObstacle `json:"ignored"` // for which they do not wait
}

// RestartObstacle is a node on which a unit is down or unknown.
type RestartObstacle struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}
