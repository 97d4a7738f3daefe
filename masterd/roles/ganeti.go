package roles

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// checkSync refuses a request from "rolekey ganeti sync" unless the stored Ganeti roles justify the
// role change.
func (m *modification) checkSync() error {
	if !m.req.GanetiSync {
		return nil
	}
	if err := m.s.CheckSyncRole(m.n, is(m.req.MasterCandidate, true)); err != nil {
		return &PrereqError{Class: WrongState, Msg: err.Error(), Hint: cluster.HintOf(err)}
	}
	return nil
}

// hasLastingHold reports whether the node is held (barred from promotion by Ganeti sync) and will stay
// held after it is undrained or set online.
func (m *modification) hasLastingHold() bool { return m.n.Ganeti.Held && !m.n.Ganeti.Maintenance }

// planHold plans changes to the flag Ganeti.Held, which keeps "rolekey ganeti sync" from promoting the
// node. The flag is set when the node is demoted, drained or set offline by anybody other than that
// command. Only root on the master can clear the flag.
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

// beginHold plans to set the flag Ganeti.Held, which keeps "rolekey ganeti sync" from promoting the
// node. If the node is only drained or set offline, the flag lasts until that maintenance ends. If the node is
// explicitly demoted before or during the maintenance, the flag stays set afterwards.
func (m *modification) beginHold(p *Plan) {
	needsApproval := m.n.AwaitsPromotion() && !m.s.FollowsGanetiAfterRecovery()
	demotes := m.adminDemotes || is(m.asked.MasterCapable, false) || needsApproval
	isMaintenance := !demotes && !m.hasLastingHold()

	if !m.n.Ganeti.Held || m.n.Ganeti.Maintenance != isMaintenance {
		p.Held = new(true)
		p.maintenance = isMaintenance
	}
	p.warnOfHold(isMaintenance)
}

// endHold plans to clear the flag Ganeti.Held, which keeps "rolekey ganeti sync" from promoting the
// node. The request must come from root on the master, and must leave the node online and undrained.
//
// Promoting the node or setting it master capable then clears the flag. Undraining the node or setting
// it online clears the flag only if the flag was set just for that maintenance.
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

// warnOfHold adds a warning that the node stays demoted regardless of its role in Ganeti. The warning
// includes the command that lifts this hold.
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

// listGanetiRemovalWarnings warns if n, which is being removed, is still a member of the Ganeti
// cluster. This is not an error, because the removal revokes access and must not be blocked.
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

// ListGanetiWarnings checks the given new settings of a cluster that runs alongside Ganeti. It warns
// about changes that are allowed, but can reduce Ganeti's availability.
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

// GanetiAgentWarning explains how Ganeti is affected if the candidates' SSH keys are kept only in
// memory.
const GanetiAgentWarning = "After a restart of noded on a candidate, " +
	"Ganeti's ssh does not work there until this cluster has a master, which gives the node a new key"

// findSSHGrace returns how long a node keeps accepting the candidates' SSH keys after it has lost
// contact with the cluster.
func findSSHGrace(p state.Params) time.Duration {
	seconds := p.SSHLeaseSeconds
	if p.SSH().Authorize == cluster.AuthorizeCommand && p.Policy == cluster.PolicyStrict {
		seconds = min(seconds, p.LeaseSeconds)
	}
	return time.Duration(seconds) * time.Second
}
