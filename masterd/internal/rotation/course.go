package rotation

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/masterd/state"
)

// course is the rotation of one authority.
type course struct {
	*state.GrantAuthority
	in        *Input
	record    state.GrantRotation
	phase     grants.Phase
	newest    cluster.Digest   // of the root that the services must come to trust and use
	wantsRoot bool             // even the newest root must be replaced
	open      []service        // that have not confirmed the phase
	givenUp   []service        // likewise, on nodes that have lost the role and used up their time
	silent    []grants.Awaited // that are unconfirmed
}

// listCourses returns the rotations that are not finished.
func listCourses(in *Input) (list []*course) {
	all := ListAuthorities(in.State)
	for i := range all {
		if record, ok := in.FindRotation(&all[i]); ok {
			list = append(list, newCourse(in, &all[i], record))
		}
	}
	return list
}

func newCourse(in *Input, a *state.GrantAuthority, record state.GrantRotation) *course {
	c := &course{GrantAuthority: a, in: in, record: record, phase: grants.PhaseDrop, newest: cluster.DigestOf(a.NewestRoot().Cert)}
	c.wantsRoot = record.Requested || WantsRoot(a, in.limitNow())
	switch {
	case !a.Next && len(a.Roots) > 1:
		c.phase = grants.PhaseIssue
	case a.Next || c.wantsRoot:
		c.phase = grants.PhaseTrust
	}
	for _, s := range listServices(in.State, a.Name) {
		s = c.judgeService(s)
		switch {
		case s.progress == confirmed:
		case s.progress == unconfirmed:
			c.silent = append(c.silent, s.Awaited)
		case c.isOverdue(s) && !c.awaitsLastTurn(s):
			c.givenUp = append(c.givenUp, s)
		default:
			c.open = append(c.open, s)
		}
	}
	return c
}

// isShared reports whether all authorities take their phases together.
func (in *Input) isShared() bool { return in.State.FeatureLevel < state.LevelServices }

// canPrepare reports whether the authority needs a next root and can have one. Below
// state.LevelServices, one that waits cannot be replaced: it issues first.
func (c *course) canPrepare() bool {
	if c.Next {
		return c.wantsRoot && !c.in.isShared()
	}
	return c.wantsRoot && c.HasRoom()
}

// isUnpublished reports whether the root that the services must trust does not exist yet.
func (c *course) isUnpublished() bool { return c.phase == grants.PhaseTrust && c.canPrepare() }

func (c *course) hasLostRole(n *state.Node) bool {
	return !n.Flags.MasterCandidate && slices.ContainsFunc(c.record.Lost, func(l state.LostRole) bool {
		return l.Node == n.UUID && l.Incarnation == n.Incarnation
	})
}

func (c *course) hasOpen(kinds ...progress) bool {
	return slices.ContainsFunc(c.open, func(s service) bool { return slices.Contains(kinds, s.progress) })
}

// needsStep reports whether only root ends the phase. The step that drops a root also covers the
// services that cannot confirm this.
func (c *course) needsStep() bool {
	config := &c.in.State.Grants.Config
	switch {
	case c.phase == grants.PhaseDrop:
		return false
	case config.Renew[c.Name] == grants.RenewManual:
		return true
	case c.record.Vouched:
		return false
	}
	return config.ResolveRenewMode(c.Name) == grants.RenewManual ||
		slices.ContainsFunc(c.open, func(s service) bool { return s.progress == unprovable && s.Unit != "" && !c.hasLostRole(s.node) })
}

func (c *course) isOrdered() bool { return c.in.Order.Steps[c.Name] == c.DigestStage() }

// isReady reports whether the phase may end.
func (c *course) isReady() bool {
	switch {
	case c.isUnpublished(), c.in.Order.Loading[c.Name]:
		return false
	case c.phase != grants.PhaseDrop && (c.isExpiring() || (c.isOrdered() && c.in.Order.Now)):
		return true
	case c.phase == grants.PhaseIssue && c.isFormerUnused():
		return true
	}
	return !c.hasOpen(pending, queued, failed) && (!c.needsStep() || c.isOrdered())
}

// isFormerUnused reports whether no valid certificate of a former root is left. A manual authority
// waits for root as long as that root itself is valid.
func (c *course) isFormerUnused() bool {
	return c.haveFormerRootsEnded() ||
		(c.haveFormerCertificatesEnded() && c.in.State.Grants.Config.ResolveRenewMode(c.Name) == grants.RenewAutomatic)
}

// listAwaited returns the services that the phase waits for, by node and grant.
func (c *course) listAwaited() []grants.Awaited {
	list := []grants.Awaited{}
	needsStep := c.needsStep()
	for _, s := range c.open {
		if s.progress != unprovable || needsStep {
			list = append(list, s.Awaited)
		}
	}
	return list
}

// listSkipped returns the services that could confirm the phase and have not.
func (c *course) listSkipped() (list []grants.Awaited) {
	for _, s := range slices.Concat(c.open, c.givenUp) {
		if s.progress != unprovable {
			list = append(list, s.Awaited)
		}
	}
	return list
}

// listDelaying returns the nodes that have lost the role and are awaited. The time during which one
// waits for a turn together with other nodes is not its own.
func (c *course) listDelaying() (nodes []cluster.NodeID) {
	othersRestart := slices.ContainsFunc(c.open, func(s service) bool { return s.needsTurn() && !c.hasLostRole(s.node) })
	for _, s := range c.open {
		excused := c.isUnpublished() || s.progress == unprovable || (s.needsTurn() && othersRestart)
		if c.hasLostRole(s.node) && !excused {
			nodes = append(nodes, s.node.UUID)
		}
	}
	return nodes
}

// listUnsettled returns the nodes whose next answer may differ. One that has used up its time is
// asked only while root is awaited anyway, so that a step does not name it without reason.
func (c *course) listUnsettled() (nodes []cluster.NodeID) {
	for _, s := range c.givenUp {
		if c.needsStep() && !c.in.Answers[s.node.UUID].Silent {
			nodes = append(nodes, s.node.UUID)
		}
	}
	for _, s := range c.open {
		if s.Grant != "" && (s.progress != unprovable || s.Unit != "") {
			nodes = append(nodes, s.node.UUID)
		}
		if s.blocked && c.hasLostRole(s.node) { // awaitsLastTurn believes only the others
			nodes = append(nodes, c.describeUnit(s.Unit).ListNodes()...)
		}
	}
	return nodes
}

// describe returns the rotation as commands show it. alone says that no other one is under way.
func (c *course) describe(alone bool) grants.Rotation {
	command, restart := c.chooseCommand(alone)
	return grants.Rotation{
		Authority: c.Name,
		Phase:     c.phase,
		Since:     c.record.Since,
		Exposed:   c.record.Exposed,
		NeedsStep: c.needsStep(),
		Awaited:   c.listAwaited(),
		Command:   command,
		Restart:   restart,
		Repairs:   c.listRepairs(),
	}
}

// maxRepairs is the number of remedies after which no further service adds its own.
const maxRepairs = 8

// listRepairs returns the remedies of the first services that hold the phase until root acts. A node
// that has lost the role holds it only for a time. Blocked restarts follow from other failures, so they
// come last.
func (c *course) listRepairs() (list []finding.Remedy) {
	for _, blocked := range []bool{false, true} {
		for _, s := range c.open {
			holdsPhase := s.progress == failed && !c.hasLostRole(s.node)
			if holdsPhase && s.blocked == blocked && len(list) < maxRepairs {
				list = lists.AppendNew(list, s.repairs...)
			}
		}
	}
	return list
}

func (c *course) chooseCommand(alone bool) (command string, restart finding.Remedy) {
	only := ""
	if !alone && !c.in.isShared() {
		only = " --authority " + c.Name
	}
	if c.needsStep() {
		return commandStep + only, restart
	}
	if c.phase != grants.PhaseDrop {
		return commandNow + " --step" + only, restart
	}
	for _, s := range c.open {
		if s.remedy != "" && s.progress != unprovable {
			return s.remedy, s.restart
		}
	}
	return "gnt-cluster verify --repair", restart
}
