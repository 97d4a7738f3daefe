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

// planHold holds a node that anybody but sync demotes, and ends the hold when root promotes it.
func (m *modification) planHold(p *Plan) {
	asked := m.asked
	if m.s.Ganeti == nil || asked.GanetiSync {
		return
	}
	switch held := m.n.Ganeti.Held; {
	case asked.mightDemote() && !p.NewFlags.MasterCandidate:
		if !held {
			p.Held = new(true)
		}
		p.Messages = append(p.Messages, warnOfHold(m.n))
	case !asked.RAPI && is(m.req.MasterCandidate, true):
		if held {
			p.Held = new(false)
		}
		if m.n.Ganeti.Role != cluster.GanetiCandidate && m.s.Ganeti.Serial > 0 {
			p.Messages = append(p.Messages, makeWarning("ganeti-role-differs",
				finding.AboutNode(m.n.Name, ""), "is no master candidate in Ganeti, so the next sync demotes it",
				finding.GiveAdvice("promote it with Ganeti's /usr/sbin/gnt-node modify")))
		}
	case held && !p.NewFlags.MasterCandidate && (is(asked.Drained, false) || is(asked.Offline, false)):
		p.Messages = append(p.Messages, warnOfHold(m.n))
	}
}

func warnOfHold(n *state.Node) Message {
	return makeWarning("ganeti-hold", finding.AboutNode(n.Name, ""), "cannot serve as Ganeti's master: it stays demoted, whatever its role in Ganeti",
		finding.RunInCluster("rolekey node modify --master-candidate=yes "+string(n.Name)).WithCondition("if you trust it again"))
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
