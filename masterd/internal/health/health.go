// Package health assesses the nodes and the cluster, from the replicated state and from what
// the master knows of the nodes. The status page, the list of nodes and the metrics show this
// assessment, and decide nothing of their own. What is not known is never OK.
//
// The package is pure: it reads no clock and asks no node.
package health

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
)

// Facts is what an assessment is made from. Only the master in office has more than State,
// Now and Master.
type Facts struct {
	State  *state.State
	Now    time.Time
	Master cluster.Name // who is in office; empty: nobody

	Leads      bool      // this node is the master in office
	Since      time.Time // when it took office
	Contacts   map[cluster.NodeID]Contact
	Remaining  remaining.List
	NotChecked finding.List // the checks for remaining access that gave no answer
	// HasOnlyLastingGaps says that lasting properties of the site explain all of NotChecked.
	HasOnlyLastingGaps bool
	Rotations          []grants.Rotation
	Services           []restarts.Observed
	GrantFaults        []restarts.Fault
}

// Contact is what the master knows of a node. The zero value means that it knows nothing.
// Each text is one bounded line.
type Contact struct {
	Failed  bool         // the last call failed
	Error   string       // why
	Code    cluster.Code // of that error
	Silence Silence
	Evicted bool // by root on the master

	// These are from the node's last answer.
	Version       cluster.Version // of its map; zero: it has not answered
	Enforced      cluster.Version // the newest map that it was seen to enforce
	Fresh         bool
	Applying      bool // it lacks a part of the roster, or is still applying the map
	Locked        bool
	NoSSHKey      bool
	Overruled     bool
	HasFork       bool   // it has evidence of one
	TooFewAnswers bool   // see rpc.MapAck
	Release       string // of its noded; empty: not known
	Unwritable    string // why it cannot write root's authorized keys
	Unenforced    string // why it does not enforce all of its map
	Unstored      string // why it cannot store the map
	Refusal       string // why its sshd refuses keys of the cluster
	Denied        string // the people whom its local root denies
	Readiness     readiness.Node

	Clock clocks.Reading // compared with Facts.Now; zero: not known

	Masterd Masterd // of a candidate
	Disk    string  // why the master itself cannot store raft's log
	// Unlocking says that the candidate was locked, or its masterd silent, less than a minute ago.
	// It has no SSH key until a job has given it one.
	Unlocking bool
}

// Masterd is what raft tells about the masterd of a candidate.
type Masterd int

// The states of a masterd.
const (
	MasterdUnknown Masterd = iota // the master or the candidate is too new to tell
	MasterdWorks
	MasterdSilent
	MasterdStuck    // it answers, but does not store raft's log
	MasterdRefusing // it claims other entries than the master has, or a later term
)

// CodeReturned is the code of findings about what Assessment.Returned counts.
const CodeReturned finding.Code = "returned-access"

// Assessment is the health of a cluster.
type Assessment struct {
	Facts
	Level finding.Severity // the worst of all nodes, the remaining and the returned access, the rotations, the clocks, and the office of master
	// Returned counts what a recovery gave back, suspended or not, and on which root has not decided.
	Returned int
	Nodes    []Node // sorted by name
	// Clocks has all findings about clocks, including those that Nodes has as WrongClock.
	Clocks finding.List
	// Stall says that changes have stopped, and is nil otherwise. The daemon sets it on every candidate.
	Stall *finding.Finding

	byID map[cluster.NodeID]int
}

// Node is the health of a node.
type Node struct {
	ID        cluster.NodeID
	Name      cluster.Name
	Findings  finding.List // the worst first; Healthy if there is no other. Details may come from the node, and name people
	Voter     bool
	VoterDown bool // it is a voter whose masterd is silent, and is not known to be locked or evicted
}

// Assess returns the health of the cluster and of each node.
func Assess(f Facts) *Assessment {
	a := &Assessment{Facts: f, byID: make(map[cluster.NodeID]int, len(f.State.Nodes))}
	a.Level = PickWorse(f.rateOffice(), RateRemaining(f.Remaining...))
	a.Returned = len(f.State.ListReturned())
	if a.Returned > 0 {
		a.Level = finding.Error
	}
	for _, r := range f.Rotations {
		a.Level = PickWorse(a.Level, RateRotation(r, f.Now))
	}
	a.Clocks = f.compareClocks()
	a.Level = PickWorse(a.Level, a.Clocks.FindWorst())
	wrong := map[cluster.Name]finding.List{}
	for _, found := range a.Clocks.SelectCode(clocks.CodeWrong) {
		wrong[cluster.Name(found.Subjects[0].Name)] = finding.List{found}
	}
	for i, n := range f.State.SortedNodes() {
		node := f.assessNode(n, wrong[n.Name])
		a.Nodes = append(a.Nodes, node)
		a.byID[n.UUID] = i
		a.Level = PickWorse(a.Level, node.Condition().Describe().Level)
	}
	return a
}

// PickWorse returns the more urgent of two severities.
func PickWorse(a, b finding.Severity) finding.Severity {
	return finding.List{{Severity: a}, {Severity: b}}.FindWorst()
}

func (f *Facts) rateOffice() finding.Severity {
	switch {
	case f.Leads:
		return finding.OK
	case f.Master == "":
		return finding.Error
	}
	return finding.Unknown
}

// RateRemaining returns the level of entries in the list of remaining access. What a removed machine
// accepts opens nothing in the cluster, and the master cannot see it end, so that is only a notice.
func RateRemaining(entries ...remaining.Entry) finding.Severity {
	switch {
	case !slices.ContainsFunc(entries, func(e remaining.Entry) bool { return e.Reason != remaining.RemovedMachine }):
		return finding.OK
	case slices.ContainsFunc(entries, func(e remaining.Entry) bool { return e.Severity == remaining.Open }):
		return finding.Error
	}
	return finding.Warning
}

// FindNode returns the health of a node. That of a node which is not in the state is Unknown.
func (a *Assessment) FindNode(id cluster.NodeID) Node {
	if i, ok := a.byID[id]; ok {
		return a.Nodes[i]
	}
	return Node{ID: id, Findings: finding.List{Unknown.makeFinding(&state.Node{}, "")}}
}

// ListNodes returns the names of the nodes that have a condition.
func (a *Assessment) ListNodes(c Condition) (names []cluster.Name) {
	for _, n := range a.Nodes {
		if n.Has(c) {
			names = append(names, n.Name)
		}
	}
	return names
}

// Condition returns the worst condition of the node.
func (n Node) Condition() Condition { return Condition(n.Findings[0].Code) }

// Has reports whether the node has a condition.
func (n Node) Has(c Condition) bool {
	return slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return Condition(f.Code) == c })
}
