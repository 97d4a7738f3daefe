package enroll

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/pki"
	"rolekey/rpc"
)

const (
	// joinExchangeTimeout is how long a join keeps retrying after its first failure. It allows for the
	// election of a new master, which may take a minute (guarantee G11 in docs/security.rst).
	joinExchangeTimeout = 90 * time.Second
	joinExchangePause   = time.Second
)

// joinExchange is the client side of the exchange in which this machine uses a join token to join a
// cluster. It authenticates the cluster solely by the map hash in the token.
type joinExchange struct {
	token          pki.TokenFields
	body           rpc.AdmitBody
	server, caller identity.Request // requests for the node's server and client certificates
	client         *rpc.Client
	now            func() time.Time
	hostKeysErr    error             // error from reading sshd's host keys, if any
	seen           *candmap.Verified // newest map of the last candidate that answered; nil if none has
}

// welcome holds a candidate's reply to a join request, and the parts of it that have been verified.
type welcome struct {
	reply  rpc.AdmitReply
	pinned candmap.Envelope
	chain  []candmap.Envelope
	newest *candmap.Verified
	self   *candmap.RosterNode
	cas    [][]byte // CA certificates to trust, in DER form
}

func (i *Installer) newJoinExchange(ctx context.Context, t pki.TokenFields, addrs []netip.Addr) (*joinExchange, error) {
	a := &joinExchange{token: t, now: i.cfg.Now}
	var err error
	if a.server, a.caller, err = identity.Prepare(i.joinDir()); err != nil {
		return nil, err
	}

	a.body = rpc.AdmitBody{
		Record:    t.Record,
		Name:      t.Name,
		Addresses: addrs,
		Server:    a.server.DER,
		Identity:  a.caller.DER,
		Software:  buildinfo.Version(),
		Features:  cluster.FeatureLevel,
	}
	a.body.HostKeys, a.body.Ports, a.hostKeysErr = i.sshd(ctx)

	from := addrs[0]
	if i.mustHave(ctx, addrs[:1]) != nil {
		// The address is not a local one, so this machine is behind NAT. Let the system choose the
		// source address.
		from = netip.Addr{}
	}
	a.client, err = rpc.NewClient(rpc.ClientConfig{LocalAddr: from, Dial: i.cfg.World.Dial, Log: i.cfg.Log})
	return a, err
}

// errNotYet marks a temporary failure of a join, which is worth retrying soon.
var errNotYet = errors.New("the cluster has no master at present")

// run finds the master and requests to join, retrying temporary failures for up to joinExchangeTimeout.
//
// The join token contains the hash of a map. A server gets the request only after proving that it is a
// candidate in that map, or in a verified successor of that map.
func (a *joinExchange) run(ctx context.Context) (*welcome, error) {
	w, err := a.round(ctx)
	for failed := time.Now(); errors.Is(err, errNotYet) && time.Since(failed) < joinExchangeTimeout; {
		if err := task.Pause(ctx, joinExchangePause, nil); err != nil {
			return nil, err
		}
		w, err = a.round(ctx)
	}
	return w, err
}

// round makes one attempt to find the master and be admitted. It tries the candidates in the join
// token, the voters of the map in a.seen, and any master that those nodes point to.
//
// If a candidate has answered but no master is reached, the network works and the master may just be
// changing. The error then wraps errNotYet.
func (a *joinExchange) round(ctx context.Context) (*welcome, error) {
	queue := slices.Concat(a.token.Candidates, listVoterAddresses(a.seen))
	var tried []netip.AddrPort
	var reasons []string
	var unknownPin error
	busy := false
	for len(queue) > 0 {
		to := queue[0]
		queue = queue[1:]
		if slices.Contains(tried, to) {
			continue
		}
		tried = append(tried, to)

		w, isMaster, err := a.ask(ctx, to)
		code := cluster.CodeOf(err)
		switch {
		case err == nil && isMaster:
			return w, nil
		case err == nil:
			queue = append(masterAddresses(w.newest), queue...)
			continue
		case code == cluster.CodeTokenUnknown && !isMaster: // the candidate may not have received the token's map yet
			unknownPin = err
		case !isTransient(err), ctx.Err() != nil:
			return nil, err
		}
		busy = busy || code == cluster.CodeBusy
		reasons = append(reasons, err.Error())
	}

	err := unreachable(tried, reasons, a.body.Ports)
	if a.seen != nil || (busy && unknownPin == nil) {
		return nil, fmt.Errorf("%w: %w", errNotYet, err)
	}
	return nil, cmp.Or(unknownPin, err)
}

// isTransient reports whether a join request that failed with err may succeed later, or with another
// master. Retrying is safe. The first request binds the join token to this node's key, and a repeated
// request with the same key gets the same answer.
func isTransient(err error) bool {
	e, ok := errors.AsType[*cluster.Error](err)
	return ok && !errors.Is(err, errNoSSH) && slices.Contains([]cluster.Code{
		cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeUnavailable, cluster.CodeBusy,
	}, e.Code)
}

// errNoSSH marks a problem with this machine's sshd. Retrying the join with another master would not
// help.
var errNoSSH = errors.New("check sshd")

// ask contacts the candidate at the given address, and requests to join if that candidate is the
// master. Otherwise isMaster is false, and w contains only the candidate's verified maps.
func (a *joinExchange) ask(ctx context.Context, to netip.AddrPort) (w *welcome, isMaster bool, err error) {
	conn, err := a.client.DialAdmission(ctx, to, nil)
	if err != nil {
		return nil, false, err
	}
	defer conn.Close()

	w, node, err := a.meet(ctx, conn, to)
	if err != nil {
		return nil, false, err
	}
	a.seen = w.newest
	if node != w.newest.Master {
		return w, false, nil
	}

	if w.newest.ManagesSSH() && preventsSetup(a.hostKeysErr, w.newest.SSHReach == cluster.ReachNone) {
		refusal := cluster.Errorf(cluster.CodeUnavailable, "SSH cannot be set up on this node: %v", a.hostKeysErr).
			WithHint("install and configure sshd, or write [ssh] into noded.toml; the join token is still good")
		return nil, true, fmt.Errorf("%w: %w", errNoSSH, refusal)
	}
	return w, true, a.apply(ctx, conn, w)
}

func listVoterAddresses(m *candmap.Verified) (list []netip.AddrPort) {
	if m == nil {
		return nil
	}
	for _, c := range m.Candidates {
		if c.Voter {
			list = append(list, netip.AddrPortFrom(c.Addresses[0], c.MasterdPort))
		}
	}
	return list
}

func masterAddresses(m *candmap.Verified) []netip.AddrPort {
	var list []netip.AddrPort
	if c := m.Candidate(m.Master); c != nil {
		for _, addr := range c.Addresses {
			list = append(list, netip.AddrPortFrom(addr, c.MasterdPort))
		}
	}
	return list
}

// meet makes the first call of a join, which reveals only the map hash from the join token. It verifies
// the maps in the reply, checks that the server is a candidate, and returns the server's node ID.
func (a *joinExchange) meet(ctx context.Context, conn *rpc.AdmissionConn, to netip.AddrPort) (*welcome, cluster.NodeID, error) {
	w := &welcome{}
	if err := conn.Call(ctx, rpc.MethodAdmit, "", rpc.AdmitRequest{Pin: a.token.MapPin}, &w.reply); err != nil {
		return nil, cluster.NodeID{}, err
	}
	if err := w.follow(a.token); err != nil {
		return nil, cluster.NodeID{}, impostor(to, err)
	}
	node, err := w.candidate(conn.State())
	if err != nil {
		return nil, cluster.NodeID{}, impostor(to, err)
	}
	return w, node, nil
}

func impostor(to netip.AddrPort, err error) error {
	return cluster.Errorf(cluster.CodeIdentityMismatch, "the server at %s is not a candidate of the cluster that the join token names: %v", to, err).
		WithHint("an impostor may be at that address; nothing secret was told. Find out who answers there; the join token is still good")
}

// follow verifies the chain of maps in w.reply, starting at the map whose hash is in the join token t,
// and stores the result in w.
func (w *welcome) follow(t pki.TokenFields) error {
	at := slices.IndexFunc(w.reply.Maps, func(e candmap.Envelope) bool { return e.Hash() == t.MapPin })
	if at < 0 {
		return errors.New("it does not show the map that the token pins")
	}

	first, err := candmap.Genesis(w.reply.Maps[at], t.MapPin)
	if err != nil {
		return err
	}
	if first.Cluster != t.Cluster {
		return fmt.Errorf("the map is of cluster %s", first.Cluster)
	}

	newest, taken, err := candmap.FollowChain(first, w.reply.Maps[at+1:])
	if err != nil && !errors.Is(err, candmap.ErrKnown) {
		return err
	}

	w.pinned = w.reply.Maps[at]
	w.chain = taken
	w.newest = newest
	return nil
}

// candidate returns the ID of the candidate whose certificate the server presented in cs. It fails if
// the newest verified map does not list that certificate.
func (w *welcome) candidate(cs tls.ConnectionState) (cluster.NodeID, error) {
	if len(cs.PeerCertificates) != 1 {
		return cluster.NodeID{}, fmt.Errorf("it showed %d certificates", len(cs.PeerCertificates))
	}

	cert := cs.PeerCertificates[0]
	id, err := pki.Identify(cert)
	if err != nil {
		return cluster.NodeID{}, err
	}

	c := w.newest.ByClient(pki.DigestOf(cert))
	if c == nil || id.Kind != pki.KindCandidate || id.Node != c.UUID {
		return cluster.NodeID{}, errors.New("its certificate is not in the candidate map")
	}
	return c.UUID, nil
}

// apply makes the second call of a join, which sends the join request. The request includes a
// proof that this machine has the join token. The proof is valid only on this TLS connection. The reply
// is stored in w and verified.
func (a *joinExchange) apply(ctx context.Context, conn *rpc.AdmissionConn, w *welcome) error {
	raw, err := json.Marshal(a.body)
	if err != nil {
		return fmt.Errorf("encode admission request: %w", err)
	}

	cs := conn.State()
	claim := pki.Claim{Cluster: a.token.Cluster, Record: a.token.Record, Name: a.token.Name, Request: cluster.DigestOf(raw)}
	if claim.Exporter, err = pki.Exporter(&cs); err != nil {
		return err
	}

	proof, err := pki.Prove(a.token.Seed, claim)
	if err != nil {
		return err
	}

	var reply rpc.AdmitReply
	if err := conn.Call(ctx, rpc.MethodAdmit, "", rpc.AdmitRequest{Pin: a.token.MapPin, Request: raw, Proof: proof}, &reply); err != nil {
		return err
	}

	w.reply = reply
	if err := w.follow(a.token); err != nil {
		return fmt.Errorf("check admission: %w", err)
	}
	if err := a.check(w, cs.PeerCertificates); err != nil {
		return fmt.Errorf("check admission: %w", err)
	}

	return nil
}

// check verifies the master's join reply in w. The roster of the verified map must list this node
// with the keys that the node sent. The argument server is the master's certificate chain, and must be
// issued by a trusted CA.
//
// The trusted CAs are those in the roster. During a CA rotation there are two, and either may have
// issued this node's certificates. At lower feature levels the roster lists no CA, and the single CA in
// the reply is used.
func (a *joinExchange) check(w *welcome, server []*x509.Certificate) error {
	docs := map[cluster.Digest][]byte{}
	for _, d := range w.reply.Docs {
		docs[cluster.DigestOf(d)] = d
	}
	roster, err := candmap.AssembleRoster(w.newest.Roster, func(d cluster.Digest) []byte { return docs[d] })
	if err != nil {
		// The map changed while the master was assembling its reply. Return a temporary error, since
		// the same request can be repeated.
		return cluster.Errorf(cluster.CodeUnavailable, "%v", err)
	}

	w.self = roster.Node(w.reply.Node)
	switch {
	case w.self == nil || w.self.Name != a.token.Name:
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the roster does not list this node")
	case !slices.Contains(w.self.Server, a.server.Pin) || !slices.Contains(w.self.Identity, a.caller.Pin):
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the roster lists other keys for this node than its own")
	}

	if w.newest.ByClient(pki.DigestOf(server[0])) == nil {
		return cluster.Errorf(cluster.CodeUnavailable, "the master's certificate is replaced at this moment")
	}
	if now := a.now(); now.After(server[0].NotAfter) {
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the master's certificate expires at %s, and this machine's clock says %s",
			server[0].NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339)).
			WithHint("compare the clocks of this machine and the master; nothing was installed")
	}

	w.cas = [][]byte{w.reply.CA}
	if s := roster.Settings(); s != nil && len(s.CA) > 0 {
		w.cas = s.CA
	}

	roots, err := identity.RootsOf(w.cas)
	if err == nil {
		_, err = pki.VerifyChain(roots, server, pki.KindCandidate, a.now())
	}
	if err != nil {
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the CA that was sent is not the one that issued the master's certificate: %v", err).
			WithHint("nothing was installed; the join token is still good for this node")
	}

	return nil
}
