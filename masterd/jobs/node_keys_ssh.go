package jobs

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// makeSSHOrder returns the specification of the SSH key that a node must have. If a shared key is
// given, the node must use that key. Otherwise the node must have a key of its own. The parameter
// avoid lists the keys that are being replaced.
func makeSSHOrder(s *state.State, shared *cluster.SSHKey, avoid []cluster.SSHKey) *rpc.SSHKeyOrder {
	set := s.Params.SSH()
	o := &rpc.SSHKeyOrder{SSHKeySpec: set.KeySpec(), Storage: set.Storage, Avoid: avoid, Shared: shared}
	if shared == nil {
		o.Avoid = append(roles.SharedSSHKeys(s), avoid...)
		return o
	}
	if spec, err := sshkeys.SpecOf(*shared); err == nil {
		o.SSHKeySpec = spec // the shared key keeps its type and size until it is replaced
	}
	return o
}

// checkSSH returns an error if the SSH keys that node n returned are malformed or do not match the
// specification o. o is nil if no particular key was requested.
func checkSSH(n *state.Node, o *rpc.SSHKeyOrder, keys []cluster.SSHKey) error {
	for _, k := range keys {
		if _, err := sshkeys.ParseKey(k); err != nil {
			return fmt.Errorf("node %s: %w", n.Name, err)
		}
	}

	switch {
	case o == nil, o.Shared != nil && len(keys) == 0:
		return nil // no key was specified, or the node has yet to receive the shared key
	case len(keys) != 1:
		return fmt.Errorf("node %s: %d SSH keys instead of one", n.Name, len(keys))
	case o.Shared != nil && !roles.HasSSHKey(keys, *o.Shared):
		return fmt.Errorf("node %s: another SSH key than the shared one", n.Name)
	case !sshkeys.IsOf(keys[0], o.SSHKeySpec):
		return fmt.Errorf("node %s: an SSH key of another kind than %s", n.Name, o.SSHKeySpec)
	case o.Shared == nil && roles.HasSSHKey(o.Avoid, keys[0]):
		return fmt.Errorf("node %s: an SSH key that is being replaced", n.Name)
	}
	return nil
}

// listEntryKeys returns the SSH keys to list in the map for a new candidate. If the candidates share
// keys, it returns the shared keys. Otherwise it returns the parameter answered, which holds the
// keys that the node has reported. The result is nil if Rolekey does not manage SSH.
func listEntryKeys(s *state.State, answered []cluster.SSHKey) []cluster.SSHKey {
	switch listed := roles.ListedSharedKeys(s); {
	case !s.Params.SSHSetup:
		return nil
	case len(listed) > 0:
		return listed
	}
	return answered
}

// sealShared looks up the shared SSH key with the given public half, and encrypts its private half for
// node n. recipient is the encryption key that the node has supplied.
func sealShared(s *state.State, n *state.Node, public cluster.SSHKey, recipient []byte) (*rpc.SealedKey, error) {
	for _, k := range s.Shared {
		if !k.Public.Equal(public) {
			continue
		}
		c := sshkeys.SealContext{Cluster: s.Cluster.UUID, Node: n.UUID, Incarnation: n.Incarnation, Key: k.Public}
		sealed, err := sshkeys.Seal(k.Private, recipient, c)
		if err != nil {
			return nil, fmt.Errorf("the shared SSH key for node %s: %w", n.Name, err)
		}
		return &rpc.SealedKey{Recipient: recipient, Sealed: sealed}, nil
	}
	return nil, fmt.Errorf("the private half of the shared SSH key %s is not in the state", sshkeys.Fingerprint(public))
}

// NewSharedKey makes an SSH key that all candidates will share.
func NewSharedKey(spec cluster.SSHKeySpec) (state.SharedKey, error) {
	private, public, err := sshkeys.Generate(spec, "rolekey:shared")
	if err != nil {
		return state.SharedKey{}, fmt.Errorf("make a shared SSH key: %w", err)
	}
	return state.SharedKey{Public: public, Private: private}, nil
}
