package roles

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// StepKind is the kind of a step.
type StepKind string

// The kinds of steps. A job stores these strings so that it can be resumed.
const (
	// StepProbe checks that the node responds. If it does not, the job fails with Plan.NoVersion before
	// anything has changed.
	StepProbe StepKind = "probe"

	// StepKeysCreate makes the node generate its candidate keys, and issues a certificate for them.
	StepKeysCreate StepKind = "keys-create"

	// StepCommit commits the node's change or removal, publishes the resulting map, and reports the
	// nodes that have not received the map.
	StepCommit StepKind = "commit"

	// StepPublish appears only in jobs stored by release 0.1.0. Publishing the map is part of
	// StepCommit.
	StepPublish StepKind = "publish"

	// StepKeysInstall sends the node its certificate, so that it starts running as a master candidate.
	StepKeysInstall StepKind = "keys-install"

	// StepKeysDestroy makes the node destroy its candidate keys, if it is reachable.
	StepKeysDestroy StepKind = "keys-destroy"

	// StepLeave notifies the node of its removal, if it is reachable.
	StepLeave StepKind = "leave"

	// StepPool promotes other nodes to fill the candidate pool; see PlanPool.
	StepPool StepKind = "pool"
)

// Step is one step of a plan, about one node.
type Step struct {
	Kind StepKind
	Node cluster.NodeID

	// MayFail is unused. It exists because jobs stored by release 0.1.0 contain it.
	MayFail bool
}

// Flag is an entry in a job's result: a changed flag and its new value.
type Flag struct {
	Name  string
	Value bool
}

// Pair returns the flag as a [name, value] pair, the format of Ganeti's job results (opresult).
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
	Remove   bool  // true if the node is removed from the cluster
	StaysOut *bool // whether the node must not be promoted automatically; nil if unchanged
	Held     *bool // whether Ganeti sync must not promote the node; nil if unchanged

	// Isolate is true if root on the master sets master_capable=no, which prepares the node for access
	// by people who are limited to some nodes. It is false if the node has already completed that
	// preparation.
	Isolate bool

	// Unmark is true if the plan clears the node's WasScoped flag by making the node master capable.
	// The flag means that a person who is limited to some nodes has or had root access there.
	Unmark   bool
	Steps    []Step
	Messages []Message // messages for the job's log
	Results  []Flag

	// maintenance is true if the change in Plan.Held is due only to maintenance: the node is drained or
	// set offline, or returns from that state.
	maintenance bool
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

// Change returns the state.NodeChange that the commit step applies. The caller must add the job and,
// for a promotion, the node's keys. newVoters holds the map's new voters if the node is a voter (see
// VotersAfterLoss), and is nil otherwise.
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

// setSteps fills p.Steps in execution order. A change that revokes rights is committed and published
// before any other step acts on the node. If adjustPool is true, a final step refills the candidate
// pool.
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

// NoVersion returns the error with which a job fails if the node does not respond in StepProbe.
func (p Plan) NoVersion() *PrereqError {
	return refuse(WrongState, "Node %s is being de-offlined but fails to report its version", p.Name)
}

func contains(ids []cluster.NodeID, id cluster.NodeID) bool { return slices.Contains(ids, id) }
