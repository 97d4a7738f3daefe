package jobs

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

// RenewLimit is how long a node that has missed a certificate renewal has to come back. The previous
// cluster CA stays trusted for that long. A node that returns later must be added again.
const RenewLimit = 30 * 24 * time.Hour

// renewAhead is how far in the future a certificate's issue time may plausibly lie. If an issue time is
// more than twice this far ahead, mustReplace assumes that the issuer's clock was wrong.
//
// The tolerance has two reasons. First, the clocks of successive masters differ. Second, certificate
// times are whole seconds, so a renewal may date its first certificates to the next second to make them
// count as new.
const renewAhead = 5 * time.Second

// findRenewalStart returns the start time to record for a new renewal, which replaces every certificate
// issued up to that time. The result may be slightly later than now, so that it also covers
// certificates that an earlier renewal issued within the same second.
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

// mustReplace reports whether a renewal must replace a certificate. The parameters issued, since
// and now are the certificate's issue time, the renewal's start time and the current time. The
// result is true if the certificate predates the renewal, or is dated so far ahead that its
// issuer's clock was wrong.
func mustReplace(issued, since, now time.Time) bool {
	return issued.Before(computeCutoff(since)) || issued.After(now.Add(2*renewAhead))
}

// computeCutoff takes the start time of a renewal, and returns the earliest issue time at which a
// certificate counts as new. The result is the next whole second, because certificate times have no
// fractions.
func computeCutoff(since time.Time) time.Time { return since.Truncate(time.Second).Add(time.Second) }

// chooseIssueTime returns the issue time for a renewal's certificates, given the renewal's start time
// and the current time. The result is normally the current time. It is slightly later if the
// certificates would otherwise appear to predate the renewal. No such adjustment is made if the start
// time came from a clock that was far ahead.
func chooseIssueTime(since, now time.Time) time.Time {
	if cutoff := computeCutoff(since); now.Before(cutoff) && !mustReplace(cutoff, since, now) {
		return cutoff
	}
	return now
}

// chooseRenewBefore returns the RenewBefore time for node n, after a renewal has failed to replace the
// node's certificates of the given kinds.
//
// The result is normally the parameter since, the renewal's start time. If that time came from a
// clock that was behind, the certificates may appear to be newer. Their latest issue time is then
// returned, so that they are still replaced. A zero start time gives a zero result.
func chooseRenewBefore(n *state.Node, kinds []string, since time.Time) time.Time {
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

// isPostdated reports whether the certificate's validity period starts after now.
func isPostdated(der []byte, now time.Time) bool {
	cert, err := pki.ParseCertDER(der)
	return err == nil && now.Before(cert.NotBefore)
}

// HasPostdatedCert reports whether any of node n's certificates is not valid yet.
func HasPostdatedCert(n *state.Node, now time.Time) bool {
	return slices.ContainsFunc(listCertKinds(n), func(kind string) bool { return isPostdated(selectCert(n, kind), now) })
}

func listKindsDue(s *state.State, n *state.Node, since, now time.Time) (kinds []string) {
	for _, kind := range listCertKinds(n) {
		if isCertDue(s, n, kind, since, now) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// listCertKinds returns the kinds of certificates that a node has.
func listCertKinds(n *state.Node) []string {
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

	// Only candidate certificates are renewed here for their age or a changed name or address. Nodes
	// renew their server and identity certificates themselves.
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

// findPin returns the digest by which the map or the roster lists a certificate.
func findPin(n *state.Node, c rpc.InstalledCert) (cluster.Digest, error) {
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

// listPendingCerts returns node n's new certificates whose renewal is unfinished: the map or the roster
// still lists an older certificate of the same kind.
func listPendingCerts(n *state.Node) (certs []rpc.InstalledCert) {
	for _, kind := range listCertKinds(n) {
		if len(n.Pins(kind)) < 2 {
			// Skip parsing in the common case, because the master runs this check for every node every
			// second.
			continue
		}
		c := rpc.InstalledCert{Kind: kind, Certificate: selectCert(n, kind)}
		if _, err := findPin(n, c); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}

// CertsDue reports whether an opcode.ClusterRenewDue job would have anything to do. reachable reports
// whether a node answers. If deep is set, CertsDue also checks the dates of all certificates.
func CertsDue(s *state.State, now time.Time, reachable func(cluster.NodeID) bool, deep bool) bool {
	needed := false
	for _, n := range s.Nodes {
		if !n.Flags.Offline && reachable(n.UUID) && (len(listPendingCerts(n)) > 0 || !n.RenewBefore.IsZero() ||
			(n.Keys != nil && n.Keys.RenewSigning) || (deep && len(listKindsDue(s, n, n.RenewBefore, now)) > 0)) {
			return true
		}
		needed = needed || (deep && len(s.CA.Old) > 0 && needsOldCA(s, n, now))
	}
	return s.CA.Next != nil || (deep && len(s.CA.Old) > 0 && !needed)
}

// CADue reports whether the cluster CA is old enough to be replaced. It is replaced after two thirds of
// its lifetime, so that its expiry does not shorten the validity of any certificate.
func CADue(s *state.State, now time.Time) bool {
	cert, err := pki.ParseCertDER(s.CA.Cert)
	return err == nil && s.CA.Next == nil && len(s.CA.Old) == 0 &&
		!now.Before(pki.RenewAt(cert.NotBefore, cert.NotAfter, pki.DigestOf(cert)))
}
