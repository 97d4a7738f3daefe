package rotateops

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// RenewLimit is how long a renewal waits for a node that it has not reached. The
// previous authority stays trusted for as long. A node that returns later must be added
// again.
const RenewLimit = 30 * 24 * time.Hour

// renewAhead is how far in the future a certificate may have been issued. Certificates
// count whole seconds, so one that was issued in the second of a renewal's start counts
// as issued in the next, and the clocks of masters differ. A certificate beyond that
// came from a wrong clock.
const renewAhead = 5 * time.Second

// findRenewalStart returns the time of a renewal's start. Everything issued before is
// replaced, including what an earlier renewal issued within the same second.
func findRenewalStart(s *state.State, now time.Time) time.Time {
	since := candmap.Stamp(now)
	ders := [][]byte{s.CA.Cert}
	for _, n := range s.Nodes {
		ders = append(ders, n.Certs.Server, n.Certs.Identity, n.Certs.Candidate)
	}
	for _, der := range ders {
		if cert, err := pki.ParseCertDER(der); err == nil {
			if at := pki.IssuedAt(cert); at.After(since) && !at.After(now.Add(renewAhead)) {
				since = at
			}
		}
	}
	return since
}

// mustReplace reports whether a certificate is older than a renewal, or was issued by a
// wrong clock.
func mustReplace(issued, since, now time.Time) bool {
	return issued.Before(computeCutoff(since)) || issued.After(now.Add(2*renewAhead))
}

// computeCutoff returns the time from which on certificates count as new. They are dated in
// whole seconds.
func computeCutoff(since time.Time) time.Time { return since.Truncate(time.Second).Add(time.Second) }

// chooseIssueTime returns the date for the certificates of a renewal: late enough to count as new,
// unless the renewal was dated by a clock that was ahead.
func chooseIssueTime(since, now time.Time) time.Time {
	if cutoff := computeCutoff(since); now.Before(cutoff) && !mustReplace(cutoff, since, now) {
		return cutoff
	}
	return now
}

// chooseMark returns RenewBefore for a node whose certificates of these kinds a renewal has missed. It
// covers them even if the renewal was dated by a clock that is behind.
func chooseMark(n *state.Node, kinds []string, since time.Time) time.Time {
	if since.IsZero() {
		return since
	}
	for _, kind := range kinds {
		if cert, err := pki.ParseCertDER(selectCert(n, kind)); err == nil && pki.IssuedAt(cert).After(since) {
			since = pki.IssuedAt(cert)
		}
	}
	return since
}

// isPostdated reports whether a certificate begins in the future.
func isPostdated(der []byte, now time.Time) bool {
	cert, err := pki.ParseCertDER(der)
	return err == nil && now.Before(cert.NotBefore)
}

// HasPostdatedCert reports whether a certificate of the node begins in the future.
func HasPostdatedCert(n *state.Node, now time.Time) bool {
	return slices.ContainsFunc(ListCertKinds(n), func(kind string) bool { return isPostdated(selectCert(n, kind), now) })
}

func listKindsDue(s *state.State, n *state.Node, since, now time.Time) (kinds []string) {
	for _, kind := range ListCertKinds(n) {
		if isCertDue(s, n, kind, since, now) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// ListCertKinds returns the kinds of certificates that a node has.
func ListCertKinds(n *state.Node) []string {
	kinds := []string{state.CertServer, state.CertIdentity}
	if n.Keys != nil {
		kinds = append(kinds, state.CertCandidate)
	}
	return kinds
}

func isCertDue(s *state.State, n *state.Node, kind string, since, now time.Time) bool {
	cert, err := pki.ParseCertDER(selectCert(n, kind))
	if err != nil {
		return !since.IsZero()
	}
	id, err := pki.Identify(cert)
	if err != nil {
		return !since.IsZero()
	}
	if !since.IsZero() && mustReplace(id.Issued(), since, now) {
		return true
	}
	if ca, err := pki.ParseCertDER(s.CA.Cert); err == nil && !bytes.Equal(ca.SubjectKeyId, cert.AuthorityKeyId) {
		return true
	}
	// The node renews the other kinds by itself.
	return kind == state.CertCandidate && (!now.Before(id.RenewAt()) || id.Name != n.Name || !slices.Equal(id.Addresses, n.Addresses))
}

func selectCert(n *state.Node, kind string) []byte {
	switch kind {
	case state.CertServer:
		return n.Certs.Server
	case state.CertIdentity:
		return n.Certs.Identity
	}
	return n.Certs.Candidate
}

// FindPin returns the digest by which the map or the roster lists a certificate.
func FindPin(n *state.Node, c rpc.InstalledCert) (cluster.Digest, error) {
	pin := cluster.DigestOf(c.Certificate)
	if c.Kind != state.CertCandidate {
		cert, err := pki.ParseCertDER(c.Certificate)
		if err != nil {
			return pin, err
		}
		pin = pki.PinOf(cert)
	}
	if !slices.Contains(n.Pins(c.Kind), pin) {
		return pin, fmt.Errorf("the %s certificate of node %s is not listed", c.Kind, n.Name)
	}
	return pin, nil
}

// listPendingCerts returns those of a node's newest certificates that are listed beside older
// ones.
func listPendingCerts(n *state.Node) (certs []rpc.InstalledCert) {
	for _, kind := range ListCertKinds(n) {
		if len(n.Pins(kind)) < 2 {
			continue // as usual: the master asks for all nodes, every second
		}
		c := rpc.InstalledCert{Kind: kind, Certificate: selectCert(n, kind)}
		if _, err := FindPin(n, c); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}

// CertsDue reports whether opcode.ClusterRenewDue would renew anything. reachable tells
// which nodes answer. If deep is set, it also checks the dates of all certificates.
func CertsDue(s *state.State, now time.Time, reachable func(cluster.NodeID) bool, deep bool) bool {
	if s.FeatureLevel < state.LevelRenew {
		return false
	}
	needed := false
	for _, n := range s.Nodes {
		if !n.Flags.Offline && reachable(n.UUID) && (len(listPendingCerts(n)) > 0 || !n.RenewBefore.IsZero() ||
			(n.Keys != nil && n.Keys.RenewSigning) || (deep && len(listKindsDue(s, n, n.RenewBefore, now)) > 0)) {
			return true
		}
		needed = needed || (deep && len(s.CA.Old) > 0 && needsFormer(s, n, now))
	}
	return s.CA.Next != nil || (deep && len(s.CA.Old) > 0 && !needed)
}

// CADue reports whether the authority must be replaced. That is at two thirds of its
// life, so that no certificate ends early with it.
func CADue(s *state.State, now time.Time) bool {
	cert, err := pki.ParseCertDER(s.CA.Cert)
	return err == nil && s.CA.Next == nil && len(s.CA.Old) == 0 &&
		!now.Before(pki.RenewAt(cert.NotBefore, cert.NotAfter, pki.DigestOf(cert)))
}
