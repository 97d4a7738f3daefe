package rapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/sshkeys"
)

func (a *api) getNodeDetails(r *http.Request) (any, error) {
	s, n, err := a.findNode(r)
	if err != nil {
		return nil, err
	}

	c := a.mapNodeStatus()[n.UUID]
	head := s.Head().Version
	d := wire.NodeDetails{
		Certificates: describeCertificates(n),
		Client:       []cluster.Digest{},
		HostKeys:     listFingerprints(n.HostKeys),
		SSHKeys:      []string{},
		HeadEpoch:    head.Epoch,
		HeadVersion:  head.Version,
		RPCUntil:     omitZeroTime(c.LeaseUntil),
		SSHUntil:     omitZeroTime(c.SSHUntil),
		EndUnknown:   c.EndUnknown,
		Pending:      []string{},
	}

	if n.Keys != nil {
		d.Client = n.Keys.Client
		d.Signing = n.Keys.Signing
		d.SSHKeys = listFingerprints(n.Keys.SSH)
	}
	if !c.Version.IsZero() {
		d.LastContact = omitZeroTime(a.now().Add(-c.Age))
	}
	d.Isolation = string(n.Isolation)
	d.WasScoped = n.WasScoped

	d.PendingHostKeys = pendingHostKeys(n.PendingHostKeys)
	d.Pending = append(d.Pending, pendingOf(s, n, c, d.Certificates)...)
	d.Pending = append(d.Pending, describeExpired(n.Name, d.Certificates, a.now())...)
	return d, nil
}

func pendingHostKeys(p *state.PendingHostKeys) *wire.PendingHostKeys {
	if p == nil {
		return nil
	}
	digest, err := p.Digest()
	if err != nil {
		return nil // not expected: Digest only marshals a plain struct
	}
	return &wire.PendingHostKeys{HostKeys: listFingerprints(p.Keys), SSHPort: p.Port, Since: p.Since, Rejected: p.Rejected, Digest: digest}
}

func listFingerprints(keys []cluster.SSHKey) []string {
	out := []string{}
	for _, k := range keys {
		out = append(out, sshkeys.Fingerprint(k))
	}
	return out
}

// describeCertificates describes the certificates that were issued to a node, except those that
// cannot be parsed.
func describeCertificates(n *state.Node) []wire.NodeCertificate {
	out := []wire.NodeCertificate{}
	for _, c := range []struct {
		kind string
		der  []byte
		pins []cluster.Digest
	}{
		{state.CertServer, n.Certs.Server, n.Server},
		{state.CertIdentity, n.Certs.Identity, n.Identity},
		{state.CertCandidate, n.Certs.Candidate, nil},
	} {
		cert, err := pki.ParseCertDER(c.der)
		if err != nil {
			continue
		}
		id, err := pki.Identify(cert)
		if err != nil {
			continue
		}

		out = append(out, wire.NodeCertificate{
			Kind:      c.kind,
			Digest:    id.Digest,
			Pins:      append([]cluster.Digest{}, c.pins...),
			Name:      id.Name,
			Addresses: id.Addresses,
			NotBefore: id.NotBefore.UTC(),
			NotAfter:  id.NotAfter.UTC(),
			RenewAt:   id.RenewAt().UTC(),
		})
	}
	return out
}

// describeExpired returns a message for each of a node's certificates that has expired. A running node renews
// its certificates, so these must have expired while the node was switched off.
func describeExpired(node cluster.Name, certs []wire.NodeCertificate, now time.Time) (out []string) {
	for _, c := range certs {
		switch limit := c.NotAfter.Add(pki.Grace); {
		case !now.After(c.NotAfter):
		case now.After(limit) && c.Kind != state.CertCandidate:
			out = append(out, fmt.Sprintf("its %s certificate expired too long ago to be renewed; "+
				"to add the node again, which revokes its present keys: gnt-node add --readd %s", c.Kind, node))
		default:
			out = append(out,
				fmt.Sprintf("its %s certificate has expired; it is renewed when the node is started again, before %s",
					c.Kind, limit.UTC().Format(time.RFC3339)))
		}
	}
	return out
}

// pendingOf returns human-readable messages about everything that is still pending for node n, such as
// an unconfirmed map, outdated certificates or unfinished jobs.
func pendingOf(s *state.State, n *state.Node, c NodeStatus, certs []wire.NodeCertificate) (out []string) {
	head := s.Head().Version
	if !n.Joined {
		out = append(out, "it was admitted and has not joined yet")
	}
	if !n.Flags.Offline && !c.Version.IsZero() && head.Newer(c.Version) {
		out = append(out, fmt.Sprintf("it has confirmed map %s, and the newest is %s", c.Version, head))
	}
	if c.Locked {
		out = append(out, "its keys are locked, so it is no master candidate until somebody unlocks it; "+finding.DescribeUnlock(n.Name))
	}

	for _, cert := range certs {
		if cert.Kind != state.CertCandidate && (cert.Name != n.Name || !slices.Equal(cert.Addresses, n.Addresses)) {
			out = append(out, fmt.Sprintf("its %s certificate is for its former name or addresses", cert.Kind))
		}
	}

	switch p := n.PendingHostKeys; {
	case p == nil:
	case p.Rejected:
		out = append(out, "its sshd has host keys or a port that were rejected; ssh from other nodes refuses it")
	default:
		out = append(out, "its sshd has other host keys or another port, which wait for gnt-node accept-host-keys "+
			string(n.Name)+", if you changed them on that machine; ssh from other nodes refuses it until then")
	}

	for _, j := range s.SortedJobs() {
		if !j.Status.Ended() && slices.ContainsFunc(j.Summary, func(t string) bool { return strings.Contains(t, "("+string(n.Name)+")") }) {
			out = append(out, fmt.Sprintf("job %d, %s, is %s", j.ID, strings.Join(j.Summary, ", "), j.Status))
		}
	}
	return out
}
