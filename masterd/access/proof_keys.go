package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/internal/report/remaining"
)

// keysOfConnection is the number of revoked keys that noded tests in a single connection to its sshd.
const keysOfConnection = 5

// ListKeysOfPeople returns the fingerprints of the given people's revoked SSH keys. A summary of these
// people's remaining access must cover all these keys. The keys from each person's latest revocation
// come first.
func ListKeysOfPeople(in Input, people []string) (keys []string) {
	a := newAssessment(in)
	for _, k := range slices.Backward(slices.Concat(a.keys, a.selectLatestKeys(people))) {
		if isPersonalSSHKey(k) && slices.Contains(people, k.Holder.Name) {
			keys = lists.AppendNew(keys, k.Fingerprint)
		}
	}
	return keys
}

// ListKeysOfNodes returns the fingerprints of the SSH keys that the given nodes had when they lost the
// candidate role. These nodes may also still know older keys that renewals have replaced. The most
// recent of those are appended until the result has keysOfConnection keys, as many as one connection to
// sshd can test.
func ListKeysOfNodes(in Input, nodes []cluster.NodeID) (keys []string) {
	a := newAssessment(in)
	for _, id := range nodes {
		p := &prover{assessment: a, Loss: Loss{Node: id}}
		p.findCredentials()
		keys = append(keys, p.Proof.keys...)
	}

	for _, k := range slices.Backward(a.keys) {
		mayBeKnown := k.Holder == remaining.SharedSSHKey || slices.Contains(nodes, k.Node)
		if k.Renewed && mayBeKnown && len(keys) < keysOfConnection {
			keys = lists.AppendNew(keys, k.Fingerprint)
		}
	}
	return keys
}
