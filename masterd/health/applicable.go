package health

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lastverify"
	"rolekey/masterd/state"
)

// IsApplicable reports whether the members, roles and settings in s still call for the check of verify
// that has found e. It is false if the node of e has been removed or added again.
func IsApplicable(e lastverify.OpenFinding, s *state.State) bool {
	if e.Node == (lastverify.VerifyMember{}) {
		return true
	}
	n := s.FindMember(e.Node)
	if n == nil {
		return false
	}

	peer := s.FindMember(e.Peer)
	isPeerAbsentOr := func(holds func(*state.Node) bool) bool {
		return e.Peer == (lastverify.VerifyMember{}) || (peer != nil && holds(peer))
	}

	usesSSH, reach := s.Params.SSHSetup, s.Params.SSHReach
	mayLogIn := func(from *state.Node) bool {
		return from.Flags.MasterCandidate && reach != cluster.ReachNone && (reach != cluster.ReachMaster || from.UUID == s.Master)
	}
	isBarred := func(from *state.Node) bool { return from.Flags.MasterCandidate && !mayLogIn(from) }

	switch e.Check {
	case lastverify.CheckAddress:
		return s.Params.MasterAddress != nil
	case lastverify.CheckAuthorizedKeys, lastverify.CheckUnknownKey:
		return usesSSH
	case lastverify.CheckCandidate:
		return n.Flags.MasterCandidate
	case lastverify.CheckRootKeys:
		return e.Key == "" || hasPersonWithKey(s, e.Key)
	case lastverify.CheckGossip:
		return isPeerAbsentOr(func(peer *state.Node) bool { return !peer.Flags.Offline })
	case lastverify.CheckLock, lastverify.CheckTPM:
		return s.Lock.On && n.Flags.MasterCandidate
	case lastverify.CheckServices:
		return s.Grants != nil && (e.Key == "" || s.GrantsOf(n.UUID).Item(e.Key) != nil)
	case lastverify.CheckConnection:
		return peer != nil && (peer.UUID == s.Master || (peer.Voter && n.Voter))
	case lastverify.CheckOwnSSHD:
		return usesSSH && isPeerAbsentOr(isBarred)
	case lastverify.CheckLogin:
		return usesSSH && slices.ContainsFunc(s.Candidates(), func(from *state.Node) bool { return from.UUID != n.UUID && mayLogIn(from) })
	case lastverify.CheckFailedLogins:
		return usesSSH && reach != cluster.ReachNone && isPeerAbsentOr(mayLogIn)
	case lastverify.CheckForbiddenLogin:
		return usesSSH && reach == cluster.ReachNone && isPeerAbsentOr(isBarred)
	}
	return true
}

func hasPersonWithKey(s *state.State, fingerprint string) bool {
	isWanted := func(k cluster.SSHKey) bool { return k.Fingerprint() == fingerprint }
	return slices.ContainsFunc(s.Admins, func(a state.Admin) bool { return slices.ContainsFunc(a.SSH, isWanted) })
}
