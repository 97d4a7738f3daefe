package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// hashicorp/raft grants no vote to a server that is not a voter in the receiver's own configuration. A
// voter that was down, or had a full disk, while another server gained its vote would therefore refuse
// that server, and could not be elected itself because its log is shorter. If the leader then failed, the
// two would be a healthy majority without a leader.
//
// The Raft algorithm does not need that check. Rolekey relies on it so that a candidate without a vote
// cannot be elected, and makes one exception: for a server that a newer signed map lists as a voter.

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

// vouchForNewVoter lets a vote or pre-vote request of a new voter pass raft's membership check, by giving
// it the ID of a voter that raft knows. Raft uses the ID for that check only. It records the vote under
// the sender's address, which stays unchanged.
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
