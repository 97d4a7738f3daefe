// Package health assesses the health of the nodes and the cluster, and says what the administrator
// should do. It uses the replicated state and the master's last contact with each node. The status
// page, the node list and the metrics display this assessment, and make no judgments of their own. An
// unknown state is never rated OK.
//
// The package is pure: it reads no clock and contacts no node.
package health

import (
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
)

// Facts is the input of a health assessment. On nodes other than the current master, only State, Now
// and Master are set.
type Facts struct {
	State  *state.State
	Now    time.Time
	Master cluster.Name // name of the current master, or empty if there is none

	Leads      bool      // whether this node is the current master
	Since      time.Time // when this node became master
	Contacts   map[cluster.NodeID]Contact
	Remaining  remaining.List
	NotChecked finding.List // checks for remaining access that produced no result
	// HasOnlyLastingGaps is true if all checks in NotChecked are prevented by permanent properties of
	// the installation, rather than by temporary failures.
	HasOnlyLastingGaps bool
	Rotations          []grants.Rotation
	Services           []restarts.Observed
	GrantFaults        []restarts.Fault

	recentMaps *RecentMaps // set by Assess, and used only while it runs
}

// Contact holds what the master has learned from its calls to a node. The zero value means that nothing
// is known. Each string field is a single line of limited length.
type Contact struct {
	Failed  bool         // whether the last call to the node failed
	Error   string       // error message of the failed call
	Code    cluster.Code // error code of the failed call
	Silence Silence
	Evicted bool // whether the administrator has evicted this candidate on the master

	// The following fields come from the node's last response.
	Version       cluster.Version // version of the node's map; zero if it has not responded
	Enforced      cluster.Version // newest map version that the node was seen to enforce
	Fresh         bool
	Applying      bool // the node lacks part of the roster, or is still applying the map
	Locked        bool
	NoSSHKey      bool
	Overruled     bool
	HasFork       bool   // the node has evidence of two conflicting branches of the map
	TooFewAnswers bool   // the node refuses changes of the voters until more peers confirm its map
	Release       string // release of the node's noded; empty if unknown
	Unwritable    string // why the node cannot write root's authorized_keys
	Unenforced    string // why the node does not fully enforce its map
	Unstored      string // why the node cannot store the map
	Refusal       string // why the node's sshd refuses the cluster's keys
	Denied        string // people who are blocked locally with "noded deny"
	Readiness     readiness.Node

	NodedAuditFails   bool              // noded cannot write its audit log
	MasterdAuditFails bool              // masterd cannot write its audit log
	Unseen            audit.UnseenCause // why noded cannot see logins; the node chooses the value, so it is never shown

	// ApplyingFor is how long Applying has been true in all responses of the node.
	ApplyingFor time.Duration

	Clock clocks.Reading // the node's clock relative to Facts.Now; zero if unknown

	Masterd Masterd // state of the node's masterd, if the node is a candidate
	Disk    string  // why the raft log cannot be stored; set only for the master itself
	// Unlocking is true if the candidate was locked, or its masterd was unresponsive, less than a
	// minute ago. A candidate that was just unlocked has no SSH key until a job gives it one.
	Unlocking bool
}

// Masterd is the state of a candidate's masterd, as observed through raft.
type Masterd int

// The states of a masterd.
const (
	MasterdUnknown Masterd = iota // the master or the candidate got its role too recently to tell
	MasterdWorks
	MasterdSilent
	MasterdStuck    // masterd responds, but does not store the raft log
	MasterdRefusing // masterd claims conflicting log entries, or a later term than the master's
)

// CodeReturned is the finding code for revoked access that a recovery has restored. See
// Assessment.Returned.
const CodeReturned finding.Code = "returned-access"

// Assessment is the health of a cluster.
type Assessment struct {
	Facts

	// Level is the cluster's overall severity. It is the worst rating among the nodes, the remaining
	// access, the access restored by a recovery, the CA rotations, the clocks, and the presence of a
	// master.
	Level finding.Severity

	// Returned counts revoked access rights that came back when the cluster was recovered from older
	// data. A right is counted until the administrator confirms or removes it, even while it is
	// suspended.
	Returned int

	Nodes []Node // sorted by name

	// Clocks holds all findings about clocks, including those that also appear in Nodes with the
	// condition WrongClock.
	Clocks finding.List

	// Stall is a finding that the cluster has stopped completing changes, or nil if it has not. It is
	// set by the daemon, on every candidate, and not by Assess.
	Stall *finding.Finding

	byID map[cluster.NodeID]int
}

// Node is the health of a node.
type Node struct {
	ID   cluster.NodeID
	Name cluster.Name

	// Findings lists the node's conditions, worst first, or only Healthy if nothing is wrong. The
	// details may contain text from the node and names of people.
	Findings finding.List
	Voter    bool

	// VoterDown is true for a voter whose masterd is unresponsive or refuses the raft log, unless the
	// node is known to be locked or evicted.
	VoterDown bool
}

// Assess returns the health of the cluster and of each node.
func Assess(f Facts) *Assessment {
	f.recentMaps = NewRecentMaps(f.State, f.Now)
	a := &Assessment{Facts: f, byID: make(map[cluster.NodeID]int, len(f.State.Nodes))}
	a.Level = f.rateLeadership()
	for _, e := range f.Remaining {
		a.Level = PickWorse(a.Level, RateRemaining(e))
	}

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

func (f *Facts) rateLeadership() finding.Severity {
	switch {
	case f.Leads:
		return finding.OK
	case f.Master == "":
		return finding.Error
	}
	return finding.Unknown
}

// RateRemaining returns the severity that an entry of the list of remaining access has in the cluster's
// status. The result is OK for a notice, and for a machine that was removed from the cluster. Access to
// such a machine gives no access to the cluster, and the master has no way to see that the machine has
// stopped accepting a key.
func RateRemaining(e remaining.Entry) finding.Severity {
	switch {
	case e.IsNotice, e.Reason == remaining.RemovedMachine:
		return finding.OK
	case e.IsAwaited:
		return finding.Busy
	case e.Severity == remaining.Open:
		return finding.Error
	}
	return finding.Warning
}

// FindNode returns the health of node id. If the node is not in the state, its condition is Unknown.
func (a *Assessment) FindNode(id cluster.NodeID) Node {
	if i, ok := a.byID[id]; ok {
		return a.Nodes[i]
	}
	return Node{ID: id, Findings: finding.List{Unknown.makeFinding(&state.Node{}, "")}}
}

// ListNodes returns the names of the nodes that have condition c.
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

// Has reports whether the node has condition c.
func (n Node) Has(c Condition) bool {
	return slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return Condition(f.Code) == c })
}
