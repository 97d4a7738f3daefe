// Package bootstrap creates a new cluster with this node as its only member.
//
// [Run] generates the cluster CA and this node's candidate keys, and writes the whole initial state
// as raft's first snapshot. Renaming the snapshot file into place is the commit point. A request that
// is retried before that point starts from scratch; a request that is retried afterwards gets the same
// reply as the first one.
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

// Run bootstraps the cluster that r describes. If an earlier call has already created that cluster,
// Run returns the same reply again. While it runs, nothing else may use the vault v or masterd's
// candidate files.
func Run(at paths.Layout, v *vault.Vault, r *rpc.BootstrapRequest) (rpc.BootstrapReply, error) {
	self := seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: 1}
	if err := Open(at, v, self); err != nil {
		return rpc.BootstrapReply{}, err
	}
	first, err := Founded(at, v, r.Cluster)
	if err == nil && first == nil {
		first, err = createCluster(at, v, r)
	}
	if err != nil {
		return rpc.BootstrapReply{}, fmt.Errorf("create cluster: %w", err)
	}
	return replyOf(v, first)
}

// Open opens the vault v for a node that is about to bootstrap a cluster. It returns an error if
// masterd's directory still has files from another cluster or node. Such files must not be overwritten:
// even on a machine that has lost its node identity, they may be the last copy of a cluster's state.
func Open(at paths.Layout, v *vault.Vault, self seal.Context) error {
	err := v.Open(self)
	if errors.Is(err, seal.ErrKeyringForeign) || errors.Is(err, seal.ErrKeyringMissing) {
		return cluster.Errorf(cluster.CodeConflict, "masterd already holds keys or state of another cluster or node in %s", at.MasterdDir()).
			WithHint("it may be the last copy of a cluster's state: move the files in that directory elsewhere, and run this command again")
	}
	return err
}

// Founded returns the state in the newest raft snapshot on this machine, or nil if there is no snapshot
// yet. It returns an error if the state belongs to a cluster other than id.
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

// createCluster generates the CA, the node's keys and the initial state of a new cluster, and commits that
// state to disk.
func createCluster(at paths.Layout, v *vault.Vault, r *rpc.BootstrapRequest) (*state.State, error) {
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
		// Each voter records the last map that it has signed. Record the cluster's first map here,
		// because replyOf will sign that map.
		err = signer.RecordSigned(store, first.Head())
	}
	if err == nil {
		err = consensus.Bootstrap(id, store, snaps, first, state.GenesisIndex, 1)
	}
	return errors.Join(err, store.Close())
}

// replyOf builds the reply to a bootstrap request from the initial state. It signs the cluster's first
// map, whose only voter is this node. Ed25519 is deterministic, so a repeated call returns the same
// signature.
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
