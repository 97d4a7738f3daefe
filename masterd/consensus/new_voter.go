package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// hashicorp/raft votes only for servers that the local configuration lists as voters. This check can
// block an election. Suppose that server B becomes a voter while voter A is down or has a full disk,
// and that the leader then fails. A refuses to vote for B, because A's configuration is outdated. B
// refuses to vote for A, because A's log is shorter. The two are a healthy majority, but have no
// leader.
//
// The Raft algorithm does not need the check, but Rolekey relies on it to keep non-voters from being
// elected. So this file makes just one exception: a server passes the check if a newer signed map lists
// that server as a voter.

// isNewVoter reports whether server id has gained its vote in log entries that this node lacks. The
// evidence is a signed map that lists id as a voter, and is newer than this node's replicated state.
func (n *Node) isNewVoter(id raft.ServerID) bool {
	hooks := n.cfg.Hooks
	if hooks.Map == nil || hooks.Voters == nil || n.Votes(id) || !n.State().Founded() {
		return false
	}

	signed, _ := hooks.Map()
	return signed.Newer(n.State().Head().Version) && slices.Contains(hooks.Voters(), id)
}

// vouchForNewVoter handles a vote or pre-vote request from a new voter, whom the local raft
// configuration does not list as a voter yet. Raft's membership check would refuse the request, so the
// sender's ID in m is replaced with the ID of a known voter. Raft uses the ID for that check only. The
// vote is recorded under the sender's address, which stays unchanged.
func (n *Node) vouchForNewVoter(m *Message) {
	var header *raft.RPCHeader
	switch request := m.cmd.(type) {
	case *raft.RequestVoteRequest:
		header = &request.RPCHeader
	case *raft.RequestPreVoteRequest:
		header = &request.RPCHeader
	default:
		return
	}

	if known := n.listVoters(); len(known) > 0 && n.isNewVoter(m.from) {
		header.ID = []byte(known[0])
	}
}
