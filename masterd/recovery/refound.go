package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/backup"
	"rolekey/masterd/bootstrap"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/masterd/vault"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// Refound restores a cluster from a backup, with this machine as its only voter. The machine must not
// be in any cluster. It generates its own keys and takes the place of the node specified in req.
//
// If req has no signed map, the reply contains the map that the recovery keys must sign. A dry run
// changes nothing and works on any machine.
func (r *Recovery) Refound(ctx context.Context, req *rpc.RefoundRequest) (rpc.RefoundReply, error) {
	a, err := openArchive(req)
	if err != nil {
		return rpc.RefoundReply{}, err
	}
	if a.answers, err = r.askVersions(ctx, a); err != nil {
		return rpc.RefoundReply{}, err
	}

	if req.DryRun {
		return r.rehearse(a, *req)
	}

	self := seal.Context{Cluster: req.Cluster, Node: req.Node, Incarnation: req.Incarnation}
	if err := bootstrap.Open(r.Paths, r.Vault, self); err != nil {
		return rpc.RefoundReply{}, err
	}

	if p := r.pending.Load(); p != nil {
		// An earlier call committed the restore but was interrupted before noded accepted the map.
		// Return that call's result.
		next, err := bootstrap.Founded(r.Paths, r.Vault, req.Cluster)
		if err != nil || next == nil {
			return rpc.RefoundReply{}, errors.Join(errors.New("the committed state cannot be read"), err)
		}
		return a.reply(next, &p.delivery), nil
	}

	if refusals := a.listRefusals(&req.RestoreRequest); len(refusals) > 0 {
		return rpc.RefoundReply{}, refusals[0].Error
	}

	if a.newCA, err = r.offerCA(a.State, a.newest, a.roster, a.chooseIssueTime(req.Now)); err != nil {
		return rpc.RefoundReply{}, err
	}
	if err := a.makeNode(req, r.Vault); err != nil {
		return rpc.RefoundReply{}, err
	}

	if len(req.Payload) > 0 {
		return r.commitRefound(a, req)
	}
	next, err := r.offer(a.compute, false)
	if err != nil {
		return rpc.RefoundReply{}, err
	}
	return a.reply(next, nil), nil
}

// archive holds the inputs of a restore: the backup, any newer maps supplied with the request, and the
// node entry that this machine will get.
type archive struct {
	*backup.Backup
	newest *candmap.Verified
	maps   []candmap.Envelope
	roster *candmap.Roster // roster of the newest map; nil if the request supplied no map newer than the backup
	newCA  *state.NextCA   // replacement cluster CA; nil to keep the backup's CA
	node   state.Node
	gossip cluster.Secret

	answers    []answer
	unusedMaps error // why the request's maps after archive.newest could not be verified
}

func openArchive(r *rpc.RefoundRequest) (*archive, error) {
	got, err := backup.Read(bytes.NewReader(r.Backup))
	if err != nil {
		return nil, err
	}
	if got.Header.Cluster != r.Cluster {
		return nil, cluster.Errorf(cluster.CodeConflict, "the backup is of cluster %s", got.Header.Cluster)
	}

	a := &archive{Backup: got, maps: got.Maps}
	if a.newest, err = got.Newest(); err != nil {
		return nil, err
	}

	newest, taken, err := candmap.FollowChain(a.newest, r.Maps)
	if len(taken) == 0 {
		if err != nil && !errors.Is(err, candmap.ErrKnown) && cluster.CodeOf(err) != cluster.CodeMapOlder {
			return nil, fmt.Errorf("the maps that were given do not follow from the backup's: %w", err)
		}
		return a, nil
	}

	a.newest = newest
	a.maps = append(slices.Clone(a.maps), taken...)
	broken := err
	if a.roster, err = assemble(newest, r.Docs); err != nil && broken != nil {
		return nil, fmt.Errorf("the maps that were given follow from the backup's only up to %s: %w", newest.At(), broken)
	}
	a.unusedMaps = broken
	return a, err
}

// makeNode generates this machine's candidate keys and certificates, and builds its node entry in
// a.node.
func (a *archive) makeNode(r *rpc.RefoundRequest, v *vault.Vault) error {
	local := rpc.LocalKeysRequest{Cluster: r.Cluster, Node: r.Node, Incarnation: r.Incarnation, Name: r.Name}
	keys, err := v.Ensure(local, nil)
	if err != nil {
		return err
	}

	ca, err := a.issueCertificates(r, keys)
	if err != nil {
		return err
	}

	a.gossip = v.GossipAfter([][]byte{a.newest.Envelope.Payload})
	if installed := v.Certificate(); installed != nil && isIssuedBy(ca, installed.Certificate[0]) {
		// The first call of this restore already installed a certificate. Reuse it, because the map
		// that was offered for signing contains its digest.
		a.node.Certs.Candidate = installed.Certificate[0]
		a.node.Keys.Client = []cluster.Digest{cluster.DigestOf(a.node.Certs.Candidate)}
		return nil
	}

	local.Certificate = a.node.Certs.Candidate
	_, err = v.Ensure(local, nil)
	return err
}

// issueCertificates issues this machine's certificates and stores the resulting node entry in a.node.
// It returns the issuing CA.
func (a *archive) issueCertificates(r *rpc.RefoundRequest, keys rpc.CandidateKeys) (*pki.CA, error) {
	issuer := cmp.Or(a.newCA, &state.NextCA{Cert: a.State.CA.Cert, Key: a.State.CA.Key})
	ca, err := pki.ParseCA(issuer.Cert, issuer.Key)
	if err != nil {
		return nil, err
	}

	a.node, err = bootstrap.FirstNode(ca, &rpc.BootstrapRequest{
		Node:     r.Node,
		Init:     rpc.InitRequest{Node: r.Name, Addresses: r.Addresses},
		Ports:    r.Ports,
		Server:   r.ServerCSR,
		Identity: r.NodeCSR,
		HostKeys: r.HostKeys,
		SSH:      r.SSH,
		Now:      a.chooseIssueTime(r.Now),
	}, keys)
	a.node.Incarnation = r.Incarnation
	return ca, err
}

func isIssuedBy(ca *pki.CA, der []byte) bool {
	cert, err := pki.ParseCertDER(der)
	return err == nil && cert.CheckSignatureFrom(ca.Cert) == nil
}

// chooseIssueTime returns the issue time for new certificates. That is the later of the given current
// time and the NotBefore of the backup's newest identity certificate. This machine's clock may be years
// behind. Certificates dated by such a clock would expire as soon as the clock is corrected.
func (a *archive) chooseIssueTime(now time.Time) time.Time {
	for _, n := range a.State.Nodes {
		if cert, err := pki.ParseCertDER(n.Certs.Identity); err == nil && cert.NotBefore.After(now) {
			now = cert.NotBefore
		}
	}
	return now
}

// compute computes the restored state. It is used as a computeFunc, so it must be deterministic.
func (a *archive) compute(issued time.Time, version uint64) (*state.State, error) {
	node := a.node
	r := state.Revival{
		Self:    node.UUID,
		Roster:  a.roster,
		CA:      a.newCA,
		Issued:  issued,
		Version: version,
		Term:    consensus.AfterTerm(a.Header.Term),
		Replace: &node,
		Old:     true,
		Gossip:  a.gossip,
	}

	for _, env := range a.maps {
		r.Maps = append(r.Maps, env.Payload)
	}
	if len(a.selectNames(answer.confirms)) == 0 {
		r.UnconfirmedSince = a.Header.Created
	}

	return state.Recover(a.State, r)
}

func (r *Recovery) commitRefound(a *archive, req *rpc.RefoundRequest) (rpc.RefoundReply, error) {
	next, err := r.offered(a.compute, req.Payload)
	if err != nil {
		return rpc.RefoundReply{}, err
	}

	env, err := r.sign(req.Payload, req.Signatures)
	if err != nil {
		return rpc.RefoundReply{}, err
	}
	if err := a.checkSignatures(env, req.NoRecovery); err != nil {
		return rpc.RefoundReply{}, err
	}

	done := rpc.MapDelivery{Maps: []candmap.Envelope{env}, Docs: next.Roster().DocList()}
	if err := r.commit(next, consensus.ServerID(req.Node, req.Incarnation), done, a.Header.Index+1, consensus.AfterTerm(a.Header.Term)); err != nil {
		return rpc.RefoundReply{}, fmt.Errorf("commit restored state: %w", err)
	}

	r.Log.Warn("the cluster of a backup goes on with this node alone", zap.Stringer("version", next.Head().Version))
	return a.reply(next, &done), nil
}

// checkSignatures checks that the recovery keys have signed the map in env. The parameter without
// waives this requirement for a cluster that has no recovery keys. An administrator must then run
// "noded trust" on each of the other nodes before that node accepts the map.
func (a *archive) checkSignatures(env candmap.Envelope, without bool) error {
	if a.newest.Recovery.Threshold == 0 && without {
		_, err := candmap.Genesis(env, env.Hash())
		return err
	}
	return checkSuccessor(a.newest, env)
}

func (a *archive) reply(next *state.State, done *rpc.MapDelivery) rpc.RefoundReply {
	r := rpc.RefoundReply{
		ReviveReply: rpc.ReviveReply{Payload: next.Head().Payload, Revived: changes(a.State, a.newest, a.roster, next), Committed: done},
		From:        a.newest.At(),
		FromHash:    a.newest.Hash,
		Recovery:    a.newest.Recovery,
		Nodes:       a.listAnswers(),
		Restore:     a.makeReport(next),
	}
	if done == nil {
		return r
	}

	r.Payload = done.Maps[0].Payload
	n := next.Node(next.Master)
	r.CA = next.CA.Cert
	r.Server = n.Certs.Server
	r.Identity = n.Certs.Identity
	r.Gossip = next.Gossip.Reveal()
	r.Chain = a.maps[max(0, len(a.maps)-candmap.MaxChain):]
	return r
}
