package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/internal/remaining"
)

// keysOfConnection is how many keys noded offers on one connection to sshd.
const keysOfConnection = 5

// ListKeysOfPeople returns the fingerprints of the SSH keys that a summary about these people speaks
// for: those of their last revocations, and then the earlier ones.
func ListKeysOfPeople(in Input, people []string) (keys []string) {
	a := newAssessment(in)
	for _, k := range slices.Backward(slices.Concat(a.keys, a.selectLatestKeys(people))) {
		if isPersonalSSHKey(k) && slices.Contains(people, k.Holder.Name) {
			keys = lists.AppendNew(keys, k.Fingerprint)
		}
	}
	return keys
}

// ListKeysOfNodes returns the fingerprints of the last SSH keys of nodes that have lost their role. Their
// renewed keys are exposed by that loss, too, and the latest of them fill the first connection.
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
