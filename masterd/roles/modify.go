package roles

import (
	"cmp"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// Modify is a request to change a node's role or capabilities. Its fields correspond to Ganeti's
// OP_NODE_SET_PARAMS. A nil flag is left unchanged.
type Modify struct {
	Node            string `json:"node_name"` // name or UUID
	MasterCandidate *bool  `json:"master_candidate"`
	Drained         *bool  `json:"drained"`
	Offline         *bool  `json:"offline"`
	MasterCapable   *bool  `json:"master_capable"`
	VMCapable       *bool  `json:"vm_capable"`

	// AutoPromote allows other nodes to be promoted in place of a demoted one.
	AutoPromote bool `json:"auto_promote"`

	// Force allows a node to become master capable even though a person who is limited to some nodes
	// has or had root access there.
	Force bool `json:"force"`

	// RAPI is true if the request came over the remote API. Such a request may promote nodes only if
	// the cluster's settings allow it.
	RAPI bool `json:"rapi"`

	// GanetiSync is true if the request comes from "rolekey ganeti sync". Such a request sets only
	// MasterCandidate.
	GanetiSync bool `json:"-"`

	// NoPromotion keeps the node from being promoted automatically, even if the pool has room.
	NoPromotion bool `json:"-"`
}

// Find looks up a node by name or UUID, like state.State.Find. It returns a *PrereqError if there is no
// such node.
func Find(s *state.State, ref string) (*state.Node, error) {
	if n := s.Find(ref); n != nil {
		return n, nil
	}
	ref = safetext.CutText(ref, 64, "…")
	return nil, refuse(UnknownEntity, "Node '%s' not known", ref).
		withFileHint("After node:, write a name that gnt-node list shows")
}

// PlanModify plans a change of flags, with the semantics of Ganeti's
// LUNodeSetParams. The error is a *PrereqError.
func PlanModify(s *state.State, req Modify) (Plan, error) {
	if err := req.checkArguments(); err != nil {
		return Plan{}, err
	}
	n, err := Find(s, req.Node)
	if err != nil {
		return Plan{}, err
	}

	m := modification{s: s, n: n, req: req, asked: req}
	m.adminDemotes = is(req.MasterCandidate, false) && !req.GanetiSync
	if err := m.checkPrereq(); err != nil {
		return Plan{}, err
	}

	m.ignoreUnset()
	m.promoteIfWanted()
	if err := m.demoteIncapable(); err != nil {
		return Plan{}, err
	}

	return m.buildPlan()
}

// listFlags returns the five flags of the request.
func (r Modify) listFlags() []*bool {
	return []*bool{r.Offline, r.MasterCandidate, r.Drained, r.MasterCapable, r.VMCapable}
}

func (r Modify) checkArguments() error {
	given, on := 0, 0
	for _, f := range r.listFlags() {
		if f != nil {
			given++
		}
		if is(f, true) {
			on++
		}
	}

	if given == 0 {
		return refuse(WrongInput, "Please pass at least one modification")
	}
	if on > 1 {
		// As in Ganeti, at most one flag may be set to true. That includes master_capable and
		// vm_capable.
		return refuse(WrongInput, "Can't set the node into more than one state at the same time")
	}
	return nil
}

// mightDemote reports whether the request can demote a candidate.
func (r Modify) mightDemote() bool {
	return is(r.MasterCandidate, false) || is(r.Offline, true) || is(r.Drained, true) || is(r.MasterCapable, false)
}

// adjustsPool reports whether other nodes may be promoted to replace a demoted one.
func (r Modify) adjustsPool() bool { return r.AutoPromote && r.mightDemote() }

// modification turns a Modify request into a plan. It does not change the state s or the node n.
//
// After validating the request, PlanModify rewrites the field req to describe what will actually
// happen. It drops flags that have no effect, and adds the promotion or demotion that the other flags
// imply. The rewrites add messages for the job's log. The fields asked and adminDemotes never change,
// and are used for decisions that depend on the original request.
type modification struct {
	s            *state.State
	n            *state.Node
	req          Modify
	asked        Modify // the original request, before req was rewritten
	adminDemotes bool   // true if an administrator, not Ganeti sync, set master_candidate to false
	messages     []Message
}

func (m *modification) addInfo(format string, args ...any) {
	m.messages = append(m.messages, info(format, args...))
}

// checkPrereq returns an error if the request is not allowed for this node or this caller, or would
// leave too few master candidates.
func (m *modification) checkPrereq() error {
	r := m.req
	n := m.n
	setsRole := r.MasterCandidate != nil || r.Drained != nil || r.Offline != nil
	if setsRole && n.UUID == m.s.Master {
		return refuse(WrongInput, "The master role can be changed only via master-failover")
	}

	// Check the requested master_capable flag as well as the current one. Ganeti checks only the
	// current flag, so it would promote a node that the same request makes incapable.
	incapable := !n.Flags.MasterCapable || is(r.MasterCapable, false)
	if is(r.MasterCandidate, true) && incapable {
		return refuse(WrongState, "Node %s is not master capable, cannot make it a master candidate", n.Name)
	}

	if err := cmp.Or(m.checkMark(), m.checkSync(), m.checkRAPI()); err != nil {
		return err
	}

	shrinksPool := n.Flags.MasterCandidate && r.mightDemote() && !r.adjustsPool()
	if shrinksPool {
		if p := Pool(m.s, n.UUID); p.Now < p.Should {
			return refuse(WrongState, "Not enough master candidates, please pass auto promote option to allow "+
				"promotion (--auto-promote or RAPI auto_promote=True)")
		}
	}
	return nil
}

// checkRAPI refuses promotions and changes of master_capable over the remote API, unless the cluster's
// settings allow them. Such changes can give another machine root access to the whole cluster.
func (m *modification) checkRAPI() error {
	r := m.req
	p := m.s.Params
	changesCapability := r.MasterCapable != nil && *r.MasterCapable != m.n.Flags.MasterCapable
	promotes := is(r.MasterCandidate, true) && !m.n.Flags.MasterCandidate

	switch {
	case !r.RAPI:
		return nil
	case changesCapability && !p.MasterCapabilityRAPIModifiable:
		return refuse(WrongState, "The master_capable flag cannot be changed over RAPI in this cluster").
			withHint("On the master, as root: gnt-node modify --master-capable=%t %s, "+
				"or gnt-cluster modify --master-capability-rapi-modifiable=yes", *r.MasterCapable, m.n.Name)
	case MayPromote(m.s, true):
		return nil
	case promotes, r.adjustsPool():
		return refuse(WrongState, "RAPI may not promote nodes to master candidates in this cluster").
			withHint("On the master, as root: gnt-node modify --master-candidate=yes %s, "+
				"or gnt-cluster modify --rapi-may-promote=yes", m.n.Name)
	}
	return nil
}

// ignoreUnset drops the parts of the request that clear a flag that is already clear. Afterwards, a
// false MasterCandidate, Drained or Offline in m.req always means that the node leaves that state.
func (m *modification) ignoreUnset() {
	f := m.n.Flags
	for _, flag := range []struct {
		name string
		want **bool
		have bool
	}{
		{"master_candidate", &m.req.MasterCandidate, f.MasterCandidate},
		{"drained", &m.req.Drained, f.Drained},
		{"offline", &m.req.Offline, f.Offline},
	} {
		if is(*flag.want, false) && !flag.have {
			// Do not report master_candidate=false as ignored: it still keeps the node from being
			// promoted automatically.
			if flag.want != &m.req.MasterCandidate {
				m.addInfo("Ignoring request to unset flag %s, already unset", flag.name)
			}
			*flag.want = nil
		}
	}
}

// promoteIfWanted adds a promotion to a request that undrains the node, sets it online or makes it
// master capable. The candidate pool must have room. But a node that was a candidate when it was set
// offline is promoted even if the pool is full.
//
// The node must end up master capable, online and undrained, and the same request must not demote it.
// Ganeti lacks these conditions (Ganeti's issue 1682). In addition, the caller must be allowed to
// promote nodes, and the node must not be barred from automatic promotion.
func (m *modification) promoteIfWanted() {
	r := &m.req
	f := m.n.Flags
	returns := is(r.Drained, false) || is(r.Offline, false)
	becomesCapable := is(r.MasterCapable, true) && !f.MasterCapable
	regainsRole := is(r.Offline, false) && m.n.WasCandidate
	considered := (returns || becomesCapable) && !f.MasterCandidate && !r.NoPromotion && !m.adminDemotes
	wanted := considered && (regainsRole || roomForOne(m.s))
	if !wanted {
		return
	}

	after := m.computeFlags()
	available := after.MasterCapable && !after.Drained && !after.Offline
	untrusted := m.n.WasScoped || m.n.Isolation == state.IsolationEnding || m.hasLastingHold()
	if !available || untrusted {
		return
	}

	if m.n.StaysOut && !becomesCapable {
		m.addInfo("Not promoting the node to master candidate: an administrator or a recovery has demoted it")
		return
	}
	if !MayPromote(m.s, r.RAPI) {
		m.addInfo("Not promoting the node to master candidate: RAPI may not promote nodes in this cluster")
		return
	}

	r.MasterCandidate = new(true)
	m.addInfo("Auto-promoting node to master candidate")
	if regainsRole && !roomForOne(m.s) {
		p := Pool(m.s)
		m.addInfo("The node was a candidate before it was set offline; "+
			"now more nodes are candidates (%d) than desired (%d)", p.Now+1, m.s.Params.CandidatePoolSize)
	}
}

// demoteIncapable adds a demotion to the request if the request clears the master_capable flag of a
// master candidate.
func (m *modification) demoteIncapable() error {
	if !is(m.req.MasterCapable, false) || !m.n.Flags.MasterCandidate {
		return nil
	}
	if m.n.UUID == m.s.Master {
		return refuse(WrongState, "Master must remain master capable")
	}
	m.addInfo("Demoting from master candidate")
	m.req.MasterCandidate = new(false)
	return nil
}

// computeFlags returns the node's flags after the request is applied. A request sets at most one of
// MasterCandidate, Drained and Offline, and setting one clears the other two.
func (m *modification) computeFlags() cluster.Flags {
	r := m.req
	f := m.n.Flags
	setIfGiven(&f.MasterCapable, r.MasterCapable)
	setIfGiven(&f.VMCapable, r.VMCapable)

	entersState := is(r.MasterCandidate, true) || is(r.Drained, true) || is(r.Offline, true)
	if entersState {
		f.MasterCandidate = is(r.MasterCandidate, true)
		f.Drained = is(r.Drained, true)
		f.Offline = is(r.Offline, true)
		return f
	}

	setIfGiven(&f.MasterCandidate, r.MasterCandidate)
	setIfGiven(&f.Drained, r.Drained)
	setIfGiven(&f.Offline, r.Offline)
	return f
}

func (m *modification) buildPlan() (Plan, error) {
	n := m.n
	isMaster := n.UUID == m.s.Master
	p := Plan{
		Node:     n.UUID,
		Name:     n.Name,
		OldFlags: n.Flags,
		NewFlags: m.computeFlags(),
		Messages: m.messages,
	}
	p.OldRole, p.NewRole = p.OldFlags.Role(isMaster), p.NewFlags.Role(isMaster)
	p.Results = listResults(m.req, p.OldFlags, p.NewFlags)

	m.planStaysOut(&p)
	m.planHold(&p)
	m.planIsolation(&p)
	m.planEndOfWait(&p)
	p.setSteps(m.req.adjustsPool())
	return p, nil
}

// planStaysOut plans changes to the node's StaysOut flag, which prevents automatic promotion. The flag
// is set when an administrator demotes the node. It is cleared when the node is set master capable,
// provided that the caller may promote nodes and the same request does not demote the node again.
func (m *modification) planStaysOut(p *Plan) {
	if p.NewFlags.MasterCandidate {
		return
	}

	asksToLift := m.n.StaysOut && is(m.req.MasterCapable, true) && !m.adminDemotes
	switch {
	case asksToLift && MayPromote(m.s, m.req.RAPI):
		p.StaysOut = new(false)
	case asksToLift:
		p.Messages = append(p.Messages,
			info("Node %s stays out of the candidate pool: RAPI may not promote nodes in this cluster", m.n.Name))
	case !m.n.StaysOut && m.adminDemotes:
		p.StaysOut = new(true)
		p.Messages = append(p.Messages,
			info("Node %s stays out of the candidate pool until an administrator promotes it", m.n.Name))
	}
}

// planEndOfWait bars a node from automatic promotion if the plan ends its wait for a promotion after a
// recovery without promoting it, for example by setting it offline. The end of the maintenance or the
// filling of the pool would otherwise promote a node that no administrator has checked.
func (m *modification) planEndOfWait(p *Plan) {
	if !m.n.AwaitsPromotion() || p.NewFlags.MasterCandidate {
		return
	}

	endsWait := p.NewFlags.Offline || p.NewFlags.Drained || !p.NewFlags.MasterCapable
	if endsWait && p.StaysOut == nil {
		p.StaysOut = new(true)
		p.Messages = append(p.Messages, info("Node %s was a candidate before the recovery, "+
			"and stays out of the candidate pool until an administrator promotes it", m.n.Name))
	}
}

// listResults returns the flags to report in the job's result, in Ganeti's order. It includes
// master_capable and vm_capable if the request specifies them, and the other flags if they changed.
func listResults(r Modify, old, flags cluster.Flags) []Flag {
	out := []Flag{}
	if r.MasterCapable != nil {
		out = append(out, Flag{"master_capable", *r.MasterCapable})
	}
	if r.VMCapable != nil {
		out = append(out, Flag{"vm_capable", *r.VMCapable})
	}

	for _, f := range []struct {
		name     string
		old, new bool
	}{
		{"master_candidate", old.MasterCandidate, flags.MasterCandidate},
		{"drained", old.Drained, flags.Drained},
		{"offline", old.Offline, flags.Offline},
	} {
		if f.old != f.new {
			out = append(out, Flag{f.name, f.new})
		}
	}
	return out
}

// is reports whether an optional flag is given and has the wanted value.
func is(b *bool, want bool) bool { return b != nil && *b == want }

func setIfGiven(to, from *bool) {
	if from != nil {
		*to = *from
	}
}
