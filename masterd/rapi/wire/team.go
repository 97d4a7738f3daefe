package wire

import (
	"rolekey/internal/finding"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/remaining"
)

// Team is the whole list of administrators, as a file has it.
type Team struct {
	People []teamfile.Person `json:"people"`
	// Version identifies the cluster's list. If a request has one, the list must still be that one.
	Version string `json:"version,omitempty"`
}

// TeamApply is the body of a request to replace the list of administrators.
type TeamApply struct {
	Team
	Readmit []string `json:"readmit,omitempty"` // who may get back access that has ended
	// AssumeNodes has the names of nodes that a dry run treats as members.
	AssumeNodes []string `json:"assume_nodes,omitempty"`
}

// TeamPlan is the answer to TeamApply. The job changes exactly this, or fails.
type TeamPlan struct {
	Changed  bool         `json:"changed"`
	Version  string       `json:"version"` // of the list before the change
	Job      int64        `json:"job,omitempty"`
	People   []TeamChange `json:"people"`
	Rekeys   bool         `json:"rekeys"` // the candidates encrypt their data with new keys
	Warnings []string     `json:"warnings"`
	Notes    []string     `json:"notes"`

	// If there is a job, it has these lists, and they are empty here.
	Unreachable []Unreachable  `json:"unreachable"`
	Remaining   remaining.List `json:"remaining"`
	// Findings are Remaining, grouped by cause. They are absent if there is a job, and from masters up to 0.3.0.
	Findings finding.List `json:"findings,omitzero"`
}

// The values of TeamChange.Action.
const (
	TeamAdd    = "add"
	TeamModify = "modify"
	TeamRename = "rename"
	TeamRemove = "remove"
)

// TeamChange is what one person gains and loses.
type TeamChange struct {
	Name        string      `json:"name"`
	Action      string      `json:"action"`
	RenamedFrom string      `json:"renamed_from,omitempty"`
	Changes     [][2]string `json:"changes"` // as in the result of a job that changes one person
	Nodes       NodeCounts  `json:"nodes"`
}

// NodeCounts says on how many nodes a person is root.
type NodeCounts struct {
	Before int `json:"before"`
	After  int `json:"after"`
	Gained int `json:"gained"`
	Lost   int `json:"lost"`
}
