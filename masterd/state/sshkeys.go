package state

import (
	"errors"
	"fmt"

	"rolekey/candmap"
	"rolekey/cluster"
)

// SharedKey is an SSH key that the whole cluster shares. Its JSON encoding omits the private key, which
// snapshots store separately.
type SharedKey struct {
	Public  cluster.SSHKey `json:"public"`
	Private cluster.Secret `json:"-"` // encoded by package sshkeys
}

// SSHKeysChange applies one phase of an SSH key rotation to many candidates in a single map version. A
// phase either adds the new keys to the candidates' lists, or removes the old keys.
type SSHKeysChange struct {
	Lists []NodeSSHKeys `json:"lists"`
	Job   *JobUpdate    `json:"job,omitempty"`
}

// NodeSSHKeys is the new list of a candidate's SSH keys, with at most two entries. It must have a key
// in common with the old list, so that no phase of a rotation locks the node out. This does not apply
// if one of the lists is empty, or if Lost is set.
type NodeSSHKeys struct {
	Node cluster.NodeID   `json:"node"`
	SSH  []cluster.SSHKey `json:"ssh"`
	Lost bool             `json:"lost,omitempty"` // the old keys are lost, or must not be used any more
}

// SharedKeysChange replaces the cluster's shared SSH keys. The keys in the candidate map are changed
// separately, by an SSHKeysChange. To add a key, commit the SharedKeysChange first. To remove a key,
// commit the SSHKeysChange first.
type SharedKeysChange struct {
	Keys []SharedKey
	Job  *JobUpdate
}

type sharedWire struct {
	Keys    []SharedKey `json:"keys"`
	Private [][]byte    `json:"private"`
	Job     *JobUpdate  `json:"job,omitempty"`
}

func (c SharedKeysChange) wire() any { return sharedWire{c.Keys, revealShared(c.Keys), c.Job} }

func revealShared(keys []SharedKey) [][]byte {
	var out [][]byte
	for _, k := range keys {
		out = append(out, k.Private.Reveal())
	}
	return out
}

// joinShared pairs each public key in keys with the private key at the same index, and validates the
// result.
func joinShared(keys []SharedKey, private [][]byte) ([]SharedKey, error) {
	if len(keys) != len(private) {
		return nil, errors.New("shared SSH keys: not every one has a private half")
	}
	var out []SharedKey // stays nil if there are no keys
	for i, k := range keys {
		out = append(out, SharedKey{k.Public, cluster.NewSecret(private[i])})
	}
	return out, checkShared(out)
}

func (s *State) takeShared(private [][]byte) (err error) {
	s.Shared, err = joinShared(s.Shared, private)
	return err
}

func checkShared(keys []SharedKey) error {
	if len(keys) > 2 {
		return fmt.Errorf("%d shared SSH keys, the limit is 2", len(keys))
	}
	for i, k := range keys {
		if n := len(k.Private.Reveal()); n == 0 || n > MaxSSHPrivate || len(k.Public.Blob) == 0 || len(k.Public.Blob) > candmap.MaxSSHBlob {
			return fmt.Errorf("shared SSH key %d: both halves must be set, the private one of at most %d bytes", i, MaxSSHPrivate)
		}
		if i > 0 && k.Public.Equal(keys[0].Public) {
			return errors.New("a shared SSH key is listed twice")
		}
	}
	return nil
}

func (c *sharedWire) apply(d *draft) error {
	keys, err := joinShared(c.Keys, c.Private)
	if err != nil {
		return badFormat("%v", err)
	}
	d.Shared = keys
	return d.linkJob(c.Job)
}

func (c *SSHKeysChange) apply(d *draft) error {
	if len(c.Lists) == 0 {
		return badFormat("SSH keys: no node is named")
	}

	seen := map[cluster.NodeID]bool{}
	for _, l := range c.Lists {
		if seen[l.Node] {
			return badFormat("SSH keys: node %s is named twice", l.Node)
		}
		seen[l.Node] = true
		if err := l.apply(d); err != nil {
			return err
		}
	}

	return d.linkJob(c.Job)
}

func (l NodeSSHKeys) apply(d *draft) error {
	n, err := d.node(l.Node)
	if err != nil {
		return err
	}

	if n.Keys == nil {
		return conflict("node %s is not a master candidate, so it has no SSH key of the cluster", n.Name)
	}
	if err := keepsOne(n, l.SSH); err != nil && !l.Lost {
		return err
	}

	keys := *n.Keys
	keys.SSH = l.SSH
	n.Keys = &keys
	return nil
}
