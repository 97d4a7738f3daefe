package ui

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/verdict"
)

// Level says how urgent something is.
type Level string

// The levels.
const (
	LevelOK      Level = "ok"
	LevelBusy    Level = "busy"    // a change is on its way
	LevelPartial Level = "partial" // the state of some nodes is not known here
	LevelWarning Level = "warning"
	LevelError   Level = "error"
)

// Status is all that the page shows. ForReaders says what callers without the permission admin
// get of it.
type Status struct {
	Now      time.Time    `json:"now"`
	Cluster  cluster.Name `json:"cluster"`
	Self     cluster.Name `json:"self"`
	Master   *Place       `json:"master"` // null: none is in office
	Leads    bool         `json:"leads"`  // this node is the master
	Others   []Place      `json:"others"` // candidates that have this page, too
	Level    Level        `json:"level"`
	Headline string       `json:"headline"`
	Problems []Problem    `json:"problems"`
	Map      Spread       `json:"map"`
	Nodes    []Node       `json:"nodes"`
	People   []Person     `json:"people"`
	Grants   []Grant      `json:"grants"`
	Expiry   *Expiry      `json:"expiry"` // the next one of certificates for services
	Jobs     []Job        `json:"jobs"`
	Verify   *Verify      `json:"verify"` // null: nobody has verified the cluster
	Audit    []Event      `json:"audit"`

	// Findings is what the page shows below the headline. Problems and Remaining are derived forms.
	Findings []shownFinding `json:"findings"`

	Remaining     []Remaining  `json:"remaining"`                // null: only the master knows
	MoreRemaining int          `json:"more_remaining,omitempty"` // entries that are left out
	Connections   *Connections `json:"connections"`              // null: not known here

	public verdict.Verdict // what ForReaders shows
}

// Remaining is a revoked credential that may still work.
type Remaining struct {
	Level      Level                `json:"level"`
	Holder     remaining.Holder     `json:"holder"`
	Credential remaining.Credential `json:"credential"`
	Node       cluster.Name         `json:"node,omitempty"` // empty: outside the cluster
	Reason     remaining.Reason     `json:"reason"`
	Detail     string               `json:"detail,omitempty"`
	Until      *time.Time           `json:"until"`
	Remedy     string               `json:"remedy,omitempty"`
}

// Connections lists root's SSH connections.
type Connections struct {
	List    []Connection   `json:"list"`
	More    int            `json:"more,omitempty"` // connections that are left out
	Unknown []cluster.Name `json:"unknown"`        // nodes whose connections are not all known
	AsOf    time.Time      `json:"as_of,omitzero"` // of the oldest report
}

// Connection is an SSH connection to root's account.
type Connection struct {
	Node  cluster.Name `json:"node"`
	Who   string       `json:"who"`
	From  string       `json:"from"`
	Since time.Time    `json:"since"`
}

// Place is a candidate with the address of its page.
type Place struct {
	Name cluster.Name `json:"name"`
	URL  string       `json:"url"`
}

// Problem is something that does not get well by itself, and what to do.
type Problem struct {
	Level  Level  `json:"level"`
	Text   string `json:"text"`
	Detail string `json:"detail,omitempty"`
	Remedy string `json:"remedy,omitempty"`
}

// Spread says how far the newest map has come.
type Spread struct {
	Version string    `json:"version"`
	Issued  time.Time `json:"issued"`
	Have    int       `json:"have"`
	Of      int       `json:"of"` // nodes that are not offline
}

// Node is a machine of the cluster. State is its health, as the page shows it.
type Node struct {
	Name    cluster.Name `json:"name"`
	Role    cluster.Role `json:"role"`
	Voter   bool         `json:"voter,omitempty"`
	Health  string       `json:"health"` // as in the list of nodes
	State   string       `json:"state"`
	Level   Level        `json:"level"`
	Map     string       `json:"map,omitempty"`
	Lease   *time.Time   `json:"lease,omitempty"` // the node trusts its map until then
	Problem string       `json:"problem,omitempty"`
}

// Person is somebody with access to the cluster.
type Person struct {
	Name   string     `json:"name"`
	Access []string   `json:"access"`
	From   []string   `json:"from"` // empty: anywhere
	Until  *time.Time `json:"until"`
	Ended  bool       `json:"ended,omitempty"`
}

// Grant is what nodes get for a service.
type Grant struct {
	Name  string `json:"name"`
	Kind  string `json:"kind"`
	Nodes int    `json:"nodes"`
}

// Expiry says whose certificates end next.
type Expiry struct {
	Node cluster.Name `json:"node"`
	At   time.Time    `json:"at"`
}

// Job is a change that has not ended, or that some node has not confirmed.
type Job struct {
	ID      int64     `json:"id"`
	What    string    `json:"what"`
	Title   string    `json:"title"` // what it does, in words
	Status  string    `json:"status"`
	Since   time.Time `json:"since"`
	Text    string    `json:"text,omitempty"` // how far it is
	Waiting []Waiting `json:"waiting"`

	publicTitle string // without people
}

// Waiting is a node that has not confirmed a job.
type Waiting struct {
	Node  string     `json:"node"`
	Until *time.Time `json:"until"` // then it stops trusting the old map and keys by itself
	Why   string     `json:"why,omitempty"`
}

// Verify is the result of the last verification.
type Verify struct {
	Job      int64     `json:"job"`
	Time     time.Time `json:"time"`
	OK       bool      `json:"ok"`
	Summary  string    `json:"summary"`
	Worst    string    `json:"worst,omitempty"`  // finding
	Remedy   string    `json:"remedy,omitempty"` // of the worst finding
	Findings []Problem `json:"findings"`
	More     int       `json:"more,omitempty"` // findings that are left out
}

// Event is a line of this node's audit log.
type Event struct {
	Time    time.Time `json:"time"`
	Act     string    `json:"act"`
	Outcome string    `json:"outcome"`
	Actor   string    `json:"actor,omitempty"`
	Op      string    `json:"op,omitempty"`
	Target  string    `json:"target,omitempty"`
	Person  string    `json:"person,omitempty"` // whose session did it
	Change  string    `json:"change,omitempty"` // of a person or user: added, changed or removed
	Text    string    `json:"text"`             // all of this as a sentence
}
