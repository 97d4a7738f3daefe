package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal"
)

// StateReader reads the state that a recovery starts from.
type StateReader func(*seal.Keyring) (*state.State, consensus.Position, error)

// StateOnDisk is a StateReader that replays the raft log and snapshots on disk. Use it when no master
// candidate is running on this machine.
func (r *Recovery) StateOnDisk(ring *seal.Keyring) (*state.State, consensus.Position, error) {
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: r.Paths.RaftDB(), Sealer: ring})
	if err != nil {
		return nil, consensus.Position{}, err
	}
	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: r.Paths.SnapshotDir(), Keyring: ring})
	if err != nil {
		return nil, consensus.Position{}, errors.Join(err, store.Close())
	}
	s, at, err := consensus.Replay(store, snaps)
	return s, at, errors.Join(err, store.Close())
}

// Plan is the first step of recovering the cluster with this node as its only voter. It returns the map
// that the recovery keys must sign.
func (r *Recovery) Plan(req *rpc.ReviveRequest, read StateReader) (rpc.ReviveReply, error) {
	b, err := r.openBasis(req.View, read)
	if err != nil {
		return rpc.ReviveReply{}, fmt.Errorf("recover: %w", err)
	}
	next, err := r.offer(b.compute, req.DryRun)
	if err != nil {
		return rpc.ReviveReply{}, err
	}
	return rpc.ReviveReply{Payload: next.Head().Payload, Revived: changes(b.own, b.newest, b.roster, next)}, nil
}

// Commit completes the recovery that Plan began. It adds the signature of this node, the only remaining
// voter, to the recovery keys' signatures, and replaces the old state with the recovered one.
func (r *Recovery) Commit(req *rpc.ReviveRequest) (rpc.ReviveReply, error) {
	b, err := r.openBasis(req.View, r.StateOnDisk)
	if err != nil {
		return rpc.ReviveReply{}, fmt.Errorf("recover: %w", err)
	}

	next, err := r.offered(b.compute, req.Payload)
	if err != nil {
		return rpc.ReviveReply{}, err
	}

	env, err := r.sign(req.Payload, req.Signatures)
	if err != nil {
		return rpc.ReviveReply{}, err
	}
	if err := checkSuccessor(b.newest, env); err != nil {
		return rpc.ReviveReply{}, err
	}

	done := rpc.MapDelivery{Maps: []candmap.Envelope{env}, Docs: next.Roster().DocList()}
	id := consensus.ServerID(b.view.Node, b.view.Incarnation)
	if err := r.commit(next, id, done, max(b.at.LastIndex, b.at.SnapshotIndex)+1, consensus.AfterTerm(b.at.Term)); err != nil {
		return rpc.ReviveReply{}, fmt.Errorf("commit recovered state: %w", err)
	}

	r.Log.Warn("the cluster goes on with this node alone, by order of the recovery keys", zap.Stringer("version", next.Head().Version))
	return rpc.ReviveReply{Payload: req.Payload, Revived: changes(b.own, b.newest, b.roster, next), Committed: &done}, nil
}

// sign signs the map in payload with this node's key. It returns an envelope with that signature and
// the given signatures of the recovery keys.
func (r *Recovery) sign(payload []byte, by []candmap.Signature) (candmap.Envelope, error) {
	own, err := candmap.SignMap(r.Vault.Signer(), payload)
	if err != nil {
		return candmap.Envelope{}, err
	}
	return candmap.Merge(candmap.MapEnvelope(payload), append(by, own)...), nil
}

// checkSuccessor checks that env contains a valid successor of the given map, signed by the given map's
// recovery keys.
func checkSuccessor(newest *candmap.Verified, env candmap.Envelope) error {
	if _, err := candmap.Follow(newest, env); err != nil {
		return cluster.Errorf(cluster.CodeBadSignature, "the recovery keys of map %s did not sign it: %v", newest.At(), err)
	}
	return nil
}

// basis holds the data that a recovery starts from: this node's copy of the replicated state, and the
// newest map that the local noded has received from any node and verified.
type basis struct {
	view   rpc.LocalViewReply
	own    *state.State
	at     consensus.Position
	newest *candmap.Verified
	roster *candmap.Roster
	maps   [][]byte
	newCA  *state.NextCA
	vault  *vault.Vault
}

func (r *Recovery) openBasis(v rpc.LocalViewReply, read StateReader) (*basis, error) {
	b := &basis{view: v, vault: r.Vault}
	if err := b.readView(); err != nil {
		return nil, err
	}

	if err := r.Vault.Open(contextOf(v)); err != nil {
		return nil, err
	}
	ring := r.Vault.Keyring()
	if ring == nil || r.Vault.Certificate() == nil {
		return nil, cluster.Errorf(cluster.CodeKeysLost, "this node has lost its candidate keys, and with them the state that they unseal").
			WithHint("recover the cluster on another candidate, or restore a backup")
	}
	if err := b.checkKeys(); err != nil {
		return nil, err
	}

	var err error
	if b.own, b.at, err = read(ring); err == nil && !b.own.Founded() {
		err = cluster.Errorf(cluster.CodeUnavailable, "this candidate has never received the cluster's state").
			WithHint("recover the cluster on another candidate, or restore a backup")
	}
	if err == nil {
		b.newCA, err = r.offerCA(b.own, b.newest, b.roster, r.Now())
	}
	return b, err
}

// contextOf returns the encryption context that binds this candidate's files to its cluster, node ID
// and incarnation.
func contextOf(v rpc.LocalViewReply) seal.Context {
	return seal.Context{Cluster: v.Cluster, Node: v.Node, Incarnation: v.Incarnation}
}

// readView decodes the maps and the roster that noded supplied in b.view. It checks the signatures of
// the newest map only. noded has verified the older maps, and their signatures add nothing once a newer
// map is trusted.
func (b *basis) readView() (err error) {
	v := b.view
	if b.newest, err = candmap.Genesis(v.Map, v.Map.Hash()); err != nil {
		return err
	}
	if b.roster, err = assemble(b.newest, v.Docs); err != nil {
		return err
	}

	var last cluster.Version
	for _, env := range append(v.Chain, v.Map) {
		m, err := candmap.DecodeMap(env.Payload)
		if err != nil {
			return err
		}
		if m.At().Newer(last) {
			b.maps = append(b.maps, env.Payload)
			last = m.At()
		}
	}
	return nil
}

// assemble builds the roster (the node list) of map m from docs, the documents that the roster is split
// into.
func assemble(m *candmap.Verified, docs [][]byte) (*candmap.Roster, error) {
	byHash := map[cluster.Digest][]byte{}
	for _, doc := range docs {
		byHash[cluster.DigestOf(doc)] = doc
	}
	return candmap.AssembleRoster(m.Roster, func(d cluster.Digest) []byte { return byHash[d] })
}

// checkKeys checks that the newest map lists this node as a candidate, with the certificate and signing
// key that are in its vault.
func (b *basis) checkKeys() error {
	c := b.newest.ByClient(cluster.DigestOf(b.vault.Certificate().Certificate[0]))
	if c != nil {
		b.vault.SelectSigningKey(c.Signing)
	}
	if c == nil || c.UUID != b.view.Node || c.Incarnation != b.view.Incarnation || !bytes.Equal(c.Signing, candmap.PublicHalf(b.vault.Signer())) {
		return cluster.Errorf(cluster.CodeNotInMap, "map %s, the newest that is known, does not name this node with the keys that it holds", b.newest.At()).
			WithHint("recover the cluster on a candidate of that map")
	}
	return nil
}

// compute computes the recovered state. It is used as a computeFunc, so it must be deterministic.
func (b *basis) compute(issued time.Time, version uint64) (*state.State, error) {
	return state.Recover(b.own, state.Revival{
		Self:    b.view.Node,
		Maps:    b.maps,
		Roster:  b.roster,
		CA:      b.newCA,
		Gossip:  b.vault.GossipAfter(b.maps),
		Issued:  issued,
		Version: version,
		Term:    consensus.AfterTerm(b.at.Term),
	})
}

// changes summarizes what a recovery changes. The argument own is the state that the recovery started
// from, and the argument next is the recovered state.
func changes(own *state.State, newest *candmap.Verified, roster *candmap.Roster, next *state.State) rpc.Revived {
	r := rpc.Revived{Removed: []cluster.Name{}, Again: []cluster.Name{}}
	e, contains := own.Entry(newest.At())
	r.Behind = !contains || e.Hash != newest.Hash

	for _, n := range own.SortedNodes() {
		switch kept := next.Node(n.UUID); {
		case kept == nil:
			r.Removed = append(r.Removed, n.Name)
		case kept.StaysOut && !n.StaysOut:
			r.StayOut = append(r.StayOut, n.Name)
		}
	}
	for _, n := range next.Again() {
		r.Again = append(r.Again, n.Name)
		r.Withheld = lists.AppendNew(r.Withheld, next.ListWithheldUntilPromotion(n)...)
	}
	r.FollowsGaneti = next.FollowsGanetiAfterRecovery()

	for id, j := range next.Jobs {
		if old := own.Jobs[id]; old != nil && old.Status != j.Status {
			r.Jobs++
		}
	}
	for id, a := range next.JoinTokens {
		if own.JoinTokens[id].State != a.State {
			r.Strings++
		}
	}

	r.Locks = next.Lock.On
	r.Unlocks = !r.Locks && next.Lock.Generation > own.Lock.Generation && len(next.Recipients()) == 0
	r.Weakened = own.ListWeakened(next, newest.Map, roster)
	r.Settings = next.ListSafeguards()
	r.Suspends = next.HasRecoveryRecord()

	r.CAWarnings = own.ListCAWarnings(next, newest, roster)
	if next.Grants != nil && !next.Grants.Held.IsZero() {
		r.CAWarnings = append(r.CAWarnings, heldAuthoritiesWarning)
	}

	r.Scopes = own.ListScopeWarnings(next, newest.Map)
	r.Lost = own.Access().Without(next.Access())
	return r
}

// heldAuthoritiesWarning warns that the service CAs have changed since the recovered state was stored.
// Its advice is conditional, because only the nodes know whether the root certificates have changed or
// just the revocation lists.
const heldAuthoritiesWarning = "The service CAs have changed since this state was stored, and issue nothing until the master " +
	"has compared them with the nodes. If gnt-cluster status then says that their keys are lost, " +
	"replace them, which interrupts their services: gnt-cluster renew-crypto --new-service-authorities --now"
