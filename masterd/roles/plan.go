package roles

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// StepKind is the kind of a step.
type StepKind string

// The kinds of steps, in the words that a job stores to be resumed.
const (
	StepProbe       StepKind = "probe"        // the node must answer, or the job fails with NoVersion before any change
	StepKeysCreate  StepKind = "keys-create"  // the node makes candidate keys and gets a certificate
	StepCommit      StepKind = "commit"       // commit Change or the removal, publish its map, and report the nodes that lack it
	StepPublish     StepKind = "publish"      // in the jobs of release 0.1.0; a commit publishes its map
	StepKeysInstall StepKind = "keys-install" // the node gets its certificate and starts as a candidate
	StepKeysDestroy StepKind = "keys-destroy" // the node destroys its candidate keys, if it can be reached
	StepLeave       StepKind = "leave"        // the node is told that it was removed, if it can be reached
	StepPool        StepKind = "pool"         // other nodes are promoted: see PlanPool
)

// Step is one step of a plan, about one node.
type Step struct {
	Kind StepKind
	Node cluster.NodeID
	// MayFail is in the jobs of release 0.1.0. Nothing reads it.
	MayFail bool
}

// Flag is an entry in a job's result: a changed flag and its new value.
type Flag struct {
	Name  string
	Value bool
}

// Pair returns the entry in Ganeti's form (opresult).
func (f Flag) Pair() [2]string {
	if f.Value {
		return [2]string{f.Name, "True"}
	}
	return [2]string{f.Name, "False"}
}

// Plan is a planned change of a node.
type Plan struct {
	Node     cluster.NodeID
	Name     cluster.Name
	OldRole  cluster.Role
	NewRole  cluster.Role // RoleRegular after a removal
	OldFlags cluster.Flags
	NewFlags cluster.Flags
	Remove   bool  // the commit is a removal
	StaysOut *bool // whether the node must not be promoted automatically; nil: unchanged
	Held     *bool // whether sync must not promote the node; nil: unchanged
	Isolate  bool  // root confirms master_capable=no
	Unmark   bool  // root makes a node master capable that is or was in a scope
	Steps    []Step
	Messages []Message // for the job's log
	Results  []Flag

	maintenance bool // Held concerns only the hold of a maintenance
}

// Promotes reports whether the plan makes the node a candidate.
func (p Plan) Promotes() bool {
	return p.NewFlags.MasterCandidate && !p.OldFlags.MasterCandidate
}

// Demotes reports whether the plan takes the candidate role from the node.
func (p Plan) Demotes() bool {
	return p.OldFlags.MasterCandidate && (p.Remove || !p.NewFlags.MasterCandidate)
}

// NoOp reports whether the plan commits no change of the node.
func (p Plan) NoOp() bool { return !p.Has(StepCommit) }

// Has reports whether the plan has a step of the kind.
func (p Plan) Has(kind StepKind) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Kind == kind })
}

// Change returns the node-change for the commit step, without the keys of a promotion and
// without the job. newVoters are the map's new voters if the node is a voter (see
// VotersAfterLoss), and otherwise nil.
func (p Plan) Change(newVoters []cluster.NodeID) state.NodeChange {
	c := state.NodeChange{Node: p.Node, Flags: state.PatchTo(p.NewFlags), StaysOut: p.StaysOut, Held: p.Held, Isolate: p.Isolate, Unmark: p.Unmark}
	c.Maintenance = p.maintenance
	if newVoters != nil {
		c.Voters = &newVoters
	}
	return c
}

// add appends a step for the plan's node.
func (p *Plan) add(kind StepKind) {
	p.Steps = append(p.Steps, Step{Kind: kind, Node: p.Node})
}

// setSteps sets the steps in order. A change that takes rights away is committed and
// published before anything else happens on a node.
func (p *Plan) setSteps(adjustPool bool) {
	if p.OldFlags.Offline && !p.NewFlags.Offline {
		p.add(StepProbe)
	}

	switch {
	case p.Remove:
		p.add(StepCommit)
		p.add(StepLeave)
	case p.Promotes():
		p.add(StepKeysCreate)
		p.add(StepCommit)
		p.add(StepKeysInstall)
	case p.Demotes():
		p.add(StepCommit)
		p.add(StepKeysDestroy)
	case p.NewFlags != p.OldFlags || p.StaysOut != nil || p.Held != nil || p.Isolate:
		p.add(StepCommit)
	}

	if p.Isolate || p.Unmark {
		p.add(StepIsolation)
	}
	if adjustPool {
		p.add(StepPool)
	}
}

// NoVersion is the error of a job if the node does not answer in StepProbe.
func (p Plan) NoVersion() *PrereqError {
	return refuse(WrongState, "Node %s is being de-offlined but fails to report its version", p.Name)
}

func contains(ids []cluster.NodeID, id cluster.NodeID) bool { return slices.Contains(ids, id) }
