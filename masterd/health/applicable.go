package health

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// IsApplicable reports whether the members, roles and settings in s still call for the check of verify
// that has found e. It is false if the node of e has been removed or added again.
func IsApplicable(e state.OpenFinding, s *state.State) bool {
	if e.Node == (state.VerifyMember{}) {
		return true
	}
	n := s.FindMember(e.Node)
	if n == nil {
		return false
	}

	peer := s.FindMember(e.Peer)
	isPeerAbsentOr := func(holds func(*state.Node) bool) bool {
		return e.Peer == (state.VerifyMember{}) || (peer != nil && holds(peer))
	}

	usesSSH, reach := s.Params.SSHSetup, s.Params.SSHReach
	mayLogIn := func(from *state.Node) bool {
		return from.Flags.MasterCandidate && reach != cluster.ReachNone && (reach != cluster.ReachMaster || from.UUID == s.Master)
	}
	isBarred := func(from *state.Node) bool { return from.Flags.MasterCandidate && !mayLogIn(from) }

	switch e.Check {
	case state.CheckAddress:
		return s.Params.MasterAddress != nil
	case state.CheckAuthorizedKeys, state.CheckUnknownKey:
		return usesSSH
	case state.CheckCandidate:
		return n.Flags.MasterCandidate
	case state.CheckRootKeys:
		return e.Key == "" || hasPersonWithKey(s, e.Key)
	case state.CheckGossip:
		return isPeerAbsentOr(func(peer *state.Node) bool { return !peer.Flags.Offline })
	case state.CheckLock, state.CheckTPM:
		return s.Lock.On && n.Flags.MasterCandidate
	case state.CheckServices:
		return s.Grants != nil && (e.Key == "" || s.GrantsOf(n.UUID).Item(e.Key) != nil)
	case state.CheckConnection:
		return peer != nil && (peer.UUID == s.Master || (peer.Voter && n.Voter))
	case state.CheckOwnSSHD:
		return usesSSH && isPeerAbsentOr(isBarred)
	case state.CheckLogin:
		return usesSSH && slices.ContainsFunc(s.Candidates(), func(from *state.Node) bool { return from.UUID != n.UUID && mayLogIn(from) })
	case state.CheckFailedLogins:
		return usesSSH && reach != cluster.ReachNone && isPeerAbsentOr(mayLogIn)
	case state.CheckForbiddenLogin:
		return usesSSH && reach == cluster.ReachNone && isPeerAbsentOr(isBarred)
	}
	return true
}

func hasPersonWithKey(s *state.State, fingerprint string) bool {
	isWanted := func(k cluster.SSHKey) bool { return k.Fingerprint() == fingerprint }
	return slices.ContainsFunc(s.Admins, func(a state.Admin) bool { return slices.ContainsFunc(a.SSH, isWanted) })
}
