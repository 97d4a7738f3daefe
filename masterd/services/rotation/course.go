package rotation

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// caRotation holds the status of one service CA's rotation.
type caRotation struct {
	*state.GrantAuthority
	in                  *Input
	record              state.GrantRotation
	phase               grants.Phase
	newest              cluster.Digest   // digest of the root certificate that services must switch to
	wantsRoot           bool             // true if even the newest root certificate must be replaced
	open                []service        // services that have not confirmed the phase, except those below
	givenUp             []service        // services on demoted nodes that did not confirm in time
	unconfirmedServices []grants.Awaited // services that are stopped or give no evidence of what they loaded
}

// listCARotations returns the rotations that are not finished.
func listCARotations(in *Input) (list []*caRotation) {
	all := ListAuthorities(in.State)
	for i := range all {
		if record, ok := in.FindRotation(&all[i]); ok {
			list = append(list, newCARotation(in, &all[i], record))
		}
	}
	return list
}

func newCARotation(in *Input, a *state.GrantAuthority, record state.GrantRotation) *caRotation {
	c := &caRotation{GrantAuthority: a, in: in, record: record, phase: grants.PhaseDrop, newest: cluster.DigestOf(a.NewestRoot().Cert)}
	c.wantsRoot = record.Requested || WantsRoot(a, in.plausibleNow())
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
			c.unconfirmedServices = append(c.unconfirmedServices, s.Awaited)
		case c.isOverdue(s) && !c.awaitsLastPermit(s):
			c.givenUp = append(c.givenUp, s)
		default:
			c.open = append(c.open, s)
		}
	}
	return c
}

// canPrepare reports whether the CA needs a next root certificate and can get one now. If the CA
// already has a next root that does not issue certificates yet, the new one replaces it.
func (c *caRotation) canPrepare() bool {
	return c.wantsRoot && (c.Next || c.HasRoom())
}

// isUnpublished reports whether the rotation has yet to create the root certificate that the services
// are to trust.
func (c *caRotation) isUnpublished() bool { return c.phase == grants.PhaseTrust && c.canPrepare() }

func (c *caRotation) hasLostRole(n *state.Node) bool {
	return !n.Flags.MasterCandidate && slices.ContainsFunc(c.record.Lost, func(l state.LostRole) bool {
		return l.Node == n.UUID && l.Incarnation == n.Incarnation
	})
}

func (c *caRotation) hasOpen(kinds ...progress) bool {
	return slices.ContainsFunc(c.open, func(s service) bool { return slices.Contains(kinds, s.progress) })
}

// needsStep reports whether the current phase ends only on the administrator's --step command.
//
// The last phase, PhaseDrop, never needs that command. It begins with the step that removes the old
// root certificate. If a service is unable to confirm the phase, that step counts as its confirmation.
func (c *caRotation) needsStep() bool {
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

func (c *caRotation) isOrdered() bool { return c.in.Order.Steps[c.Name] == c.DigestStage() }

// isReady reports whether the rotation may advance from its current phase.
func (c *caRotation) isReady() bool {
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

// isFormerUnused reports whether the CA's previous root certificates can be dropped without
// confirmation. They can once they have expired. If the CA is renewed automatically, it is enough that
// all certificates issued by those roots have expired.
func (c *caRotation) isFormerUnused() bool {
	return c.haveFormerRootsEnded() ||
		(c.haveFormerCertificatesEnded() && c.in.State.Grants.Config.ResolveRenewMode(c.Name) == grants.RenewAutomatic)
}

// listAwaited returns the services that the current phase is waiting for, ordered by node and grant.
func (c *caRotation) listAwaited() []grants.Awaited {
	list := []grants.Awaited{}
	needsStep := c.needsStep()
	for _, s := range c.open {
		if s.progress != unprovable || needsStep {
			list = append(list, s.Awaited)
		}
	}
	return list
}

// listSkipped returns the services that are able to confirm the current phase but have not done so.
func (c *caRotation) listSkipped() (list []grants.Awaited) {
	for _, s := range slices.Concat(c.open, c.givenUp) {
		if s.progress != unprovable {
			list = append(list, s.Awaited)
		}
	}
	return list
}

// listDelaying returns the demoted nodes that are holding up the rotation, and whose waiting time (see
// LostPatience) is therefore running. It omits delays that are not the node's fault, such as queuing
// for a restart together with other nodes.
func (c *caRotation) listDelaying() (nodes []cluster.NodeID) {
	othersRestart := slices.ContainsFunc(c.open, func(s service) bool { return s.needsPermit() && !c.hasLostRole(s.node) })
	for _, s := range c.open {
		excused := c.isUnpublished() || s.progress == unprovable || (s.needsPermit() && othersRestart)
		if c.hasLostRole(s.node) && !excused {
			nodes = append(nodes, s.node.UUID)
		}
	}
	return nodes
}

// listNodesToAsk returns the nodes to query again, because their services' progress may have changed.
//
// A rotation waits only a limited time for a demoted node. After that time, the node is queried only if
// the phase has to wait for the administrator anyway. The node may still catch up, and the next step
// should then not report it as skipped.
func (c *caRotation) listNodesToAsk() (nodes []cluster.NodeID) {
	for _, s := range c.givenUp {
		if c.needsStep() && !c.in.Answers[s.node.UUID].Silent {
			nodes = append(nodes, s.node.UUID)
		}
	}

	for _, s := range c.open {
		if s.Grant != "" && (s.progress != unprovable || s.Unit != "") {
			nodes = append(nodes, s.node.UUID)
		}
		if s.blocked && c.hasLostRole(s.node) {
			// Also query the other nodes that run the unit. The demoted node is not trusted, so
			// awaitsLastPermit uses the other nodes' reports to decide whether the restart is blocked.
			nodes = append(nodes, c.describeUnit(s.Unit).ListNodes()...)
		}
	}
	return nodes
}

// describe returns the rotation's status in the form that commands display. alone is true if no other
// CA is being rotated.
func (c *caRotation) describe(alone bool) grants.Rotation {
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

// maxRepairs limits the remedies that are listed for a rotation. Once the list has this length, the
// remedies of further services are left out.
const maxRepairs = 8

// listRepairs returns the remedies for the first few failed services that hold up the phase until the
// administrator acts. It omits demoted nodes, for which the rotation waits only a limited time. Blocked
// restarts are listed last, because they are caused by other failures.
func (c *caRotation) listRepairs() (list []finding.Remedy) {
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

func (c *caRotation) chooseCommand(alone bool) (command string, restart finding.Remedy) {
	only := ""
	if !alone {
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
