// Package bootstrap creates a cluster that consists of this node alone.
//
// Found makes the authority and the candidate keys, and writes the whole first
// state as the first snapshot of raft. The rename of that snapshot is the commit:
// a request that is repeated before it starts anew, one that is repeated after it
// gets the same answer.
package bootstrap

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/consensus"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/masterd/vault"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// Found creates the cluster, or returns the answer of the call that created it.
// Nothing else may use the vault or the files of the candidate meanwhile.
func Found(at paths.Layout, v *vault.Vault, r *rpc.BootstrapRequest) (rpc.BootstrapReply, error) {
	self := seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: 1}
	if err := Open(at, v, self); err != nil {
		return rpc.BootstrapReply{}, err
	}
	first, err := Founded(at, v, r.Cluster)
	if err == nil && first == nil {
		first, err = found(at, v, r)
	}
	if err != nil {
		return rpc.BootstrapReply{}, fmt.Errorf("create cluster: %w", err)
	}
	return replyOf(v, first)
}

// Open opens the vault for a node that is to found a cluster. It refuses if the
// machine still holds files of another cluster or node: whoever lost the identity
// of a machine may still have a cluster's last state there.
func Open(at paths.Layout, v *vault.Vault, self seal.Context) error {
	err := v.Open(self)
	if errors.Is(err, seal.ErrKeyringForeign) || errors.Is(err, seal.ErrKeyringMissing) {
		return cluster.Errorf(cluster.CodeConflict, "masterd already holds keys or state of another cluster or node in %s", at.MasterdDir()).
			WithHint("it may be the last copy of a cluster's state: move the files in that directory elsewhere, and run this command again")
	}
	return err
}

// Founded returns the state of the newest snapshot, or nil if none was committed.
func Founded(at paths.Layout, v *vault.Vault, id cluster.UUID) (*state.State, error) {
	ring := v.Keyring()
	if ring == nil {
		return nil, nil
	}

	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	if err != nil {
		return nil, err
	}
	list, err := snaps.List()
	if err != nil || len(list) == 0 {
		return nil, err
	}

	_, r, err := snaps.Open(list[0].ID)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, err
	}

	s, err := state.DecodeSnapshot(b)
	if err == nil && s.Cluster.UUID != id {
		err = cluster.Errorf(cluster.CodeConflict, "masterd holds the state of cluster %s", s.Cluster.UUID)
	}
	return s, err
}

// found makes the keys and the first state, and commits them.
func found(at paths.Layout, v *vault.Vault, r *rpc.BootstrapRequest) (*state.State, error) {
	ca, err := pki.NewCA(r.Cluster, r.Init.Cluster, r.Now)
	if err != nil {
		return nil, err
	}
	local := rpc.LocalKeysRequest{Cluster: r.Cluster, Node: r.Node, Incarnation: 1, Name: r.Init.Node}
	keys, err := v.Ensure(local, nil)
	if err != nil {
		return nil, err
	}
	node, err := FirstNode(ca, r, keys)
	if err != nil {
		return nil, err
	}
	local.Certificate = node.Certs.Candidate
	if _, err := v.Ensure(local, nil); err != nil {
		return nil, err
	}
	first, err := firstState(ca, r, node)
	if err != nil {
		return nil, err
	}
	return first, commit(at, v.Keyring(), first, consensus.ServerID(r.Node, 1))
}

func commit(at paths.Layout, ring *seal.Keyring, first *state.State, id raft.ServerID) error {
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: at.RaftDB(), Sealer: ring})
	if err != nil {
		return err
	}
	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	if err == nil {
		err = signer.Mark(store, first.Head()) // replyOf signs it
	}
	if err == nil {
		err = consensus.Found(id, store, snaps, first)
	}
	return errors.Join(err, store.Close())
}

// replyOf signs map 1, whose only voter is this node. Ed25519 is deterministic,
// so a repeated call gets the same signature.
func replyOf(v *vault.Vault, first *state.State) (rpc.BootstrapReply, error) {
	e := first.Chain[0]
	sig, err := candmap.SignMap(v.Signer(), e.Payload)
	if err != nil {
		return rpc.BootstrapReply{}, err
	}
	m, err := candmap.DecodeMap(e.Payload)
	if err != nil {
		return rpc.BootstrapReply{}, err
	}
	n := first.Node(m.Master)
	return rpc.BootstrapReply{
		CA:       first.CA.Cert,
		Server:   n.Certs.Server,
		Identity: n.Certs.Identity,
		Gossip:   first.Gossip.Reveal(),
		Map:      candmap.MapEnvelope(e.Payload, sig),
		Docs:     first.Roster().DocList(),
	}, nil
}
