package keyserver

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Certificate handles a certificate request from a node of the cluster. It records the first contact of
// a new node, and renews the caller's own certificates. A renewal adds the new key's hash to the roster
// before the node uses the key.
func (s *Server) Certificate(ctx context.Context, call Call, req rpc.CertificateRequest) (rpc.CertificateReply, error) {
	if err := s.master.Ready(); err != nil {
		return rpc.CertificateReply{}, err
	}
	if call.Expired {
		if err := s.mayReturn(call, req); err != nil {
			return rpc.CertificateReply{}, err
		}
	}
	if err := s.firstContact(ctx, call); err != nil {
		return rpc.CertificateReply{}, err
	}

	st := s.master.State()
	reply := rpc.CertificateReply{Gossip: st.Gossip.Reveal()}
	for _, k := range st.GossipKeys() {
		reply.GossipKeys = append(reply.GossipKeys, k.Reveal())
	}

	if req.Kind == "" {
		return reply, nil
	}
	der, err := s.renew(ctx, call, req)
	reply.Certificate = der
	return reply, err
}

// mayReturn returns nil if a caller whose certificate has expired may renew it. This lets a node come
// back after being switched off for a long time. An offline node is refused until the administrator
// sets it online.
func (s *Server) mayReturn(call Call, req rpc.CertificateRequest) error {
	switch n := s.master.State().Node(call.Node); {
	case n == nil:
		return cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", call.Node)
	case req.Kind == "" || !n.Joined:
		return cluster.Errorf(cluster.CodeNoCertificate, "the identity certificate of node %s has expired: it can only be used for renewal", n.Name)
	case n.Flags.Offline:
		return cluster.Errorf(cluster.CodeConflict, "node %s is offline, and its certificates have expired", n.Name).
			WithHint("if you trust the machine, set it online, and it renews them automatically: gnt-node modify --offline=no %s", n.Name)
	}
	return nil
}

// firstContact completes a new node's join when the node first calls as a member. It marks the node's
// join token as spent, which invalidates the token.
func (s *Server) firstContact(ctx context.Context, call Call) error {
	st := s.master.State()
	n := st.Node(call.Node)
	if n == nil {
		return cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", call.Node)
	}
	if n.Joined {
		return nil
	}

	rec, ok := st.JoinTokens.Binding(call.Node, firstKey(st, n, call.Pin))
	if !ok {
		return cluster.Errorf(cluster.CodeTokenUnknown, "no admission record has bound this key for node %s", n.Name)
	}
	if _, err := rec.Spend(rec.Bound); err != nil {
		// Fail before queuing the job. The node repeats its request, and each attempt would queue
		// another job.
		return err
	}
	if err := st.CheckTokenAuthor(rec, s.now()); err != nil {
		return err
	}

	// Queue the job for the new node before marking the token as used. In the opposite order, a crash
	// in between would lose the job.
	if err := s.master.Added(ctx, n.Name, call.Request); err != nil {
		return err
	}

	spent := state.JoinTokenSpent{ID: rec.ID, Identity: rec.Bound}
	_, err := s.master.Change(ctx, state.KindJoinTokenSpent, spent, "node "+string(n.Name), call.Request)
	return err
}

// firstKey returns the hash of the identity key with which node n was admitted. The result normally
// equals the argument pin, the hash of the key that n is calling with. The hashes differ if the key was
// renewed before n first called as a member. The renewed key is then in the roster, but in no join token
// record.
func firstKey(st *state.State, n *state.Node, pin cluster.Digest) cluster.Digest {
	if _, ok := st.JoinTokens.Binding(n.UUID, pin); ok || !slices.Contains(n.Identity, pin) {
		return pin
	}
	for _, r := range slices.Backward(st.JoinTokens.List()) {
		if r.Node == n.UUID && !r.Bound.IsZero() {
			return r.Bound
		}
	}
	return pin
}

func (s *Server) renew(ctx context.Context, call Call, req rpc.CertificateRequest) ([]byte, error) {
	st := s.master.State()
	n := st.Node(call.Node)
	kind, pins, current, err := slot(n, req.Kind)
	if err != nil {
		return nil, err
	}
	csr, err := pki.ParseCSR(req.CSR)
	if err != nil {
		return nil, err
	}

	if pins[len(pins)-1] == csr.Pin && s.isCertCurrent(current) {
		return current, nil // a repeated request after a lost reply gets the same certificate
	}
	if err := s.mayRenew(call, n, kind, pins, current); err != nil {
		return nil, err
	}

	ca, err := issuer(st)
	if err != nil {
		return nil, err
	}
	der, err := ca.Issue(pki.Request{Kind: kind, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: csr.PublicKey, Previous: current}, s.now())
	if err != nil {
		return nil, err
	}

	// Keep two keys pinned: the new key, and the key that the node currently uses. The node normally
	// uses the newest of its pinned keys. If it has authenticated this call with an older key, however,
	// the node never switched to the newest one.
	used := pins[len(pins)-1]
	if slices.Contains(pins, call.Pin) {
		used = call.Pin
	}
	next := []cluster.Digest{used, csr.Pin}
	if slices.Contains(pins, csr.Pin) {
		// The requested key is already pinned. An earlier reply was lost, and the certificate in it has
		// since become due for renewal itself.
		next = pins
	}

	change := state.NodeCerts{Node: n.UUID, Kind: req.Kind, Cert: der, Pins: next, Was: pins}
	_, err = s.master.Change(ctx, state.KindNodeCerts, change, "node "+string(n.Name), call.Request)
	return der, err
}

// isCertCurrent reports whether der is a well-formed certificate that is not yet due for renewal.
func (s *Server) isCertCurrent(der []byte) bool {
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return false
	}
	id, err := pki.Identify(cert)
	return err == nil && s.now().Before(id.RenewAt())
}

// minRenewInterval is the shortest time between two renewals of one certificate. Each renewal
// makes a new map version, which every node fetches and verifies.
const minRenewInterval = time.Hour

// mayRenew refuses a renewal that the node does not need. Otherwise a member could cause
// an unlimited number of map versions.
func (s *Server) mayRenew(call Call, n *state.Node, kind pki.Kind, pins []cluster.Digest, current []byte) error {
	cert, err := pki.ParseCertDER(current)
	if err != nil {
		return nil // the node has no usable certificate
	}
	id, err := pki.Identify(cert)
	if err != nil {
		return nil
	}

	if id.Name != n.Name || !slices.Equal(id.Addresses, n.Addresses) {
		return nil // the node has a new name or address, which its certificates lack
	}

	now := s.now()
	// A certificate issued before n.RenewBefore may be renewed at once. Ignore that time if it lies in
	// the future, because the node could then renew every new certificate again. The master's renewal
	// job clears such a time.
	if id.Issued().Before(n.RenewBefore) && !n.RenewBefore.After(now) {
		return nil // this certificate was missed by a cluster-wide renewal
	}

	if age := now.Sub(id.Issued()); age.Abs() < minRenewInterval {
		return cluster.Errorf(cluster.CodeBusy, "the %s certificate of node %s was renewed %s ago", kind, n.Name, age.Round(time.Second)).
			WithHint("one renewal an hour is enough; the node asks again automatically")
	}

	misdated := now.Before(id.NotBefore) && s.master.IsClockAgreed()
	if due := id.RenewAt(); now.Before(due) && !misdated && inUse(call, kind, pins) {
		return cluster.Errorf(cluster.CodeBusy, "the %s certificate of node %s is not due before %s", kind, n.Name, due.UTC().Format(time.RFC3339)).
			WithHint("you need not do anything; if the node asks again and again, check its clock")
	}
	return nil
}

// inUse reports whether the calling node is known to use its newest key of the given kind. A node that
// lost a new key before using it still depends on its old certificate, which expires soon. The
// keyserver cannot see which server key a node uses, so it assumes the old one as long as two server
// keys are pinned.
func inUse(call Call, kind pki.Kind, pins []cluster.Digest) bool {
	if kind == pki.KindIdentity {
		return call.Pin == pins[len(pins)-1]
	}
	return len(pins) == 1
}

// slot returns the pki.Kind, the pinned key hashes and the current certificate for node n's server or
// identity certificate, as selected by kind.
func slot(n *state.Node, kind string) (pki.Kind, []cluster.Digest, []byte, error) {
	switch kind {
	case state.CertServer:
		return pki.KindServer, n.Server, n.Certs.Server, nil
	case state.CertIdentity:
		return pki.KindIdentity, n.Identity, n.Certs.Identity, nil
	default:
		return "", nil, nil, cluster.Errorf(cluster.CodeBadFormat, "certificates of kind %.40q are not renewed here; want server or identity", kind)
	}
}
