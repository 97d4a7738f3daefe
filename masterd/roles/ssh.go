package roles

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// HasSSHKey reports whether a list contains a key.
func HasSSHKey(list []cluster.SSHKey, k cluster.SSHKey) bool {
	return slices.ContainsFunc(list, k.Equal)
}

// WithoutSSHKeys returns the keys that are in the first list but not in the second.
func WithoutSSHKeys(list, gone []cluster.SSHKey) []cluster.SSHKey {
	return slices.DeleteFunc(slices.Clone(list), func(k cluster.SSHKey) bool { return HasSSHKey(gone, k) })
}

// SharedSSHKeys returns the public halves of the cluster's shared SSH keys.
func SharedSSHKeys(s *state.State) []cluster.SSHKey {
	var keys []cluster.SSHKey
	for _, k := range s.Shared {
		keys = append(keys, k.Public)
	}
	return keys
}

// ListedSharedKeys returns the shared SSH keys that the map lists, the newest last. It checks only the
// master's keys, because all candidates with keys list the same shared keys.
func ListedSharedKeys(s *state.State) []cluster.SSHKey {
	m := s.Node(s.Master)
	if m == nil || m.Keys == nil {
		return nil
	}
	return slices.DeleteFunc(SharedSSHKeys(s), func(k cluster.SSHKey) bool { return !HasSSHKey(m.Keys.SSH, k) })
}

// KnownSharedKeys returns the shared SSH keys of the current map that the given demoted node may have
// copied. The node's keys are taken from the last map that listed the node as a candidate.
func KnownSharedKeys(s *state.State, id cluster.NodeID) []cluster.SSHKey {
	listed := ListedSharedKeys(s)
	if n := s.Node(id); len(listed) == 0 || (n != nil && n.Flags.MasterCandidate) {
		return nil
	}

	for _, e := range slices.Backward(s.Chain) {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil {
			continue
		}
		if i := slices.IndexFunc(m.Candidates, func(c candmap.Candidate) bool { return c.UUID == id }); i >= 0 {
			return slices.DeleteFunc(listed, func(k cluster.SSHKey) bool { return !HasSSHKey(m.Candidates[i].SSH, k) })
		}
	}
	return nil
}

// SSHBehind returns the candidates whose SSH keys in the map do not match the cluster's SSH settings.
// The second result is true if there is such a candidate. It is also true if the state has too few or
// too many shared keys. Only settings that are visible in the map are checked, so a key's storage
// location is ignored.
func SSHBehind(s *state.State) (nodes []cluster.NodeID, any bool) {
	seen := map[string]int{}
	for _, n := range s.Candidates() {
		for _, k := range n.Keys.SSH {
			seen[string(k.Blob)]++
		}
	}

	p := s.Params
	shared := p.SSHKeyMode == cluster.KeyShared
	spec := p.SSH().KeySpec()
	for _, n := range s.Candidates() {
		keys := n.Keys.SSH
		good := len(keys) == 1 && sshkeys.IsOf(keys[0], spec)
		switch {
		case !p.SSHSetup:
			good = len(keys) == 0
		case shared:
			good = good && len(s.Shared) == 1 && HasSSHKey(SharedSSHKeys(s), keys[0])
		default:
			good = good && seen[string(keys[0].Blob)] == 1 && !HasSSHKey(SharedSSHKeys(s), keys[0])
		}
		if !good {
			nodes = append(nodes, n.UUID)
		}
	}

	want := 0
	if p.SSHSetup && shared {
		want = 1
	}
	return nodes, len(nodes) > 0 || len(s.Shared) != want
}
