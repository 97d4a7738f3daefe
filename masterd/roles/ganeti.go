package roles

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/state"
)

// checkSync refuses a request of sync that Ganeti's stored roles do not ask for.
func (m *modification) checkSync() error {
	if !m.req.GanetiSync {
		return nil
	}
	if err := m.s.CheckSyncRole(m.n, is(m.req.MasterCandidate, true)); err != nil {
		return &PrereqError{Class: WrongState, Msg: err.Error(), Hint: cluster.HintOf(err)}
	}
	return nil
}

// recordsMaintenance reports whether the feature level lets a hold record that a maintenance caused it.
func (m *modification) recordsMaintenance() bool {
	const level = 11
	return m.s.FeatureLevel >= level
}

// hasLastingHold reports whether the node has a hold that does not end with a maintenance.
func (m *modification) hasLastingHold() bool { return m.n.Ganeti.Held && !m.n.Ganeti.Maintenance }

// planHold holds a node that anybody but sync demotes, drains or sets offline. Only root ends a hold.
func (m *modification) planHold(p *Plan) {
	if m.s.Ganeti == nil || m.asked.GanetiSync {
		return
	}

	if m.asked.mightDemote() && !p.NewFlags.MasterCandidate {
		m.beginHold(p)
	} else if m.n.Ganeti.Held {
		m.endHold(p)
	}

	rootPromotes := !m.asked.RAPI && is(m.req.MasterCandidate, true)
	if rootPromotes && m.n.Ganeti.Role != cluster.GanetiCandidate && m.s.Ganeti.Serial > 0 {
		p.Messages = append(p.Messages, makeWarning("ganeti-role-differs",
			finding.AboutNode(m.n.Name, ""), "is no master candidate in Ganeti, so the next sync demotes it",
			finding.GiveAdvice("promote it with Ganeti's /usr/sbin/gnt-node modify")))
	}
}

// beginHold holds the node. A demotion before or during a maintenance makes the hold outlast it.
func (m *modification) beginHold(p *Plan) {
	demotes := m.adminDemotes || is(m.asked.MasterCapable, false)
	isMaintenance := m.recordsMaintenance() && !demotes && !m.hasLastingHold()

	if !m.n.Ganeti.Held || m.n.Ganeti.Maintenance != isMaintenance {
		p.Held = new(true)
		p.maintenance = isMaintenance
	}
	p.warnOfHold(isMaintenance)
}

// endHold ends any hold if root promotes the node or sets it master capable, and the hold of a
// maintenance if root ends that. A node that remains drained or offline remains held.
func (m *modification) endHold(p *Plan) {
	mayEnd := !m.asked.RAPI && !p.NewFlags.Drained && !p.NewFlags.Offline
	trusts := is(m.req.MasterCandidate, true) || is(m.asked.MasterCapable, true)
	returns := is(m.asked.Drained, false) || is(m.asked.Offline, false)

	switch {
	case mayEnd && (trusts || (returns && m.n.Ganeti.Maintenance)):
		p.Held = new(false)
		p.maintenance = !trusts
		p.Messages = append(p.Messages, info("Node %s follows its role in Ganeti again", p.Name))
	case (trusts || returns) && !p.NewFlags.MasterCandidate:
		p.warnOfHold(m.n.Ganeti.Maintenance)
	}
}

// warnOfHold adds a warning with the command that ends the hold.
func (p *Plan) warnOfHold(isMaintenance bool) {
	command := "rolekey node modify "
	if !isMaintenance {
		command += "--master-capable=yes "
	}
	if p.NewFlags.Drained {
		command += "--drained=no "
	} else if p.NewFlags.Offline || isMaintenance {
		command += "--offline=no "
	}

	p.Messages = append(p.Messages, makeWarning("ganeti-hold", finding.AboutNode(p.Name, ""),
		"cannot serve as Ganeti's master: it stays demoted, whatever its role in Ganeti",
		finding.RunInCluster(command+string(p.Name)).WithCondition("to let it follow Ganeti again, if you trust it")))
}

// listGanetiRemovalWarnings warns of the removal of a node that Ganeti has. A revocation is never refused.
func listGanetiRemovalWarnings(s *state.State, n *state.Node) []Message {
	if s.GanetiMode() != cluster.GanetiFull || !n.IsInGanetiCluster() {
		return nil
	}
	return []Message{
		makeWarning("ganeti-keeps-node", finding.AboutNode(n.Name, ""),
			"Ganeti still has the node, and Ganeti's ssh cannot log in to it without this cluster's keys",
			finding.GiveAdvice("remove it with Ganeti's /usr/sbin/gnt-node remove, or let it join again")),
	}
}

// ListGanetiWarnings warns of settings that are allowed beside Ganeti, but make it less available.
func ListGanetiWarnings(s *state.State, next state.Params) (out []Message) {
	old := s.Params
	if s.GanetiMode() == cluster.GanetiPeopleOnly && next.MasterAddress != nil && next.MasterAddress != old.MasterAddress {
		out = append(out, makeWarning("ganeti-address", nil,
			"The cluster address must differ from Ganeti's, because the two masters can be on different nodes"))
	}
	if s.GanetiMode() != cluster.GanetiFull {
		return out
	}
	if lease := findSSHGrace(next); lease < findSSHGrace(old) {
		out = append(out, makeWarning("ganeti-ssh-lease", nil,
			fmt.Sprintf("Ganeti's ssh will stop working %s after this cluster has lost its majority, instead of %s", lease, findSSHGrace(old))))
	}
	if next.SSH().Storage == cluster.StorageAgent && old.SSH().Storage != cluster.StorageAgent {
		out = append(out, makeWarning("ganeti-agent", nil, GanetiAgentWarning))
	}
	return out
}

// GanetiAgentWarning says what SSH keys in memory mean for Ganeti.
const GanetiAgentWarning = "After a restart of noded on a candidate, " +
	"Ganeti's ssh does not work there until this cluster has a master, which gives the node a new key"

// findSSHGrace returns how long the candidates' keys open a node that hears nothing of the cluster.
func findSSHGrace(p state.Params) time.Duration {
	seconds := p.SSHLeaseSeconds
	if p.SSH().Authorize == cluster.AuthorizeCommand && p.Policy == cluster.PolicyStrict {
		seconds = min(seconds, p.LeaseSeconds)
	}
	return time.Duration(seconds) * time.Second
}
