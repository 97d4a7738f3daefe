package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
)

// NarrowedRevoke revokes narrowed certificates whose services are confirmed to use a newer certificate.
type NarrowedRevoke struct {
	Services []ServiceIssue `json:"services"`

	// Trust is the digest of the CAs and revocations on which Behind is based. It must still be current.
	Trust cluster.Digest `json:"trust"`

	// Behind lists, by CA name, the nodes whose services may lack a revocation that is not routine. It
	// becomes RoutineRevocations.Behind.
	Behind map[string][]cluster.NodeID `json:"behind,omitempty"`
}

// ServiceIssue says which certificate the service of one grant on one node uses.
type ServiceIssue struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Grant       string         `json:"grant"`
	Issue       uint64         `json:"issue"` // number of the certificate's batch
}

// RoutineRevocations records that a CA's latest revocations were all routine, which means that they
// only follow from new names or addresses of nodes. It is immutable.
type RoutineRevocations struct {
	// Number is the sequence number of the CA's revocation list before these revocations.
	Number uint64 `json:"number"`

	// Behind lists the nodes whose services may not have loaded the list with that number. The services
	// on other nodes lack at most routine revocations.
	Behind []cluster.NodeID `json:"behind,omitempty"`
}

// NumberBeforeRoutine returns the sequence number of the CA's revocation list, as it was before the
// latest routine revocations.
func (a *GrantAuthority) NumberBeforeRoutine() uint64 {
	if a.Routine != nil {
		return a.Routine.Number
	}
	return a.Number
}

// HasOnlyRoutineSince reports whether the CA has made no revocations but routine ones since it was as
// earlier describes it.
func (a *GrantAuthority) HasOnlyRoutineSince(earlier *GrantAuthority) bool {
	return a.Routine != nil && a.Routine.Number == earlier.NumberBeforeRoutine()
}

func (c *NarrowedRevoke) level() int { return LevelNarrowed }

func (c *NarrowedRevoke) apply(d *draft) error {
	if d.Grants == nil || !d.Grants.Held.IsZero() || d.Grants.trust != c.Trust {
		return conflict("the revocation lists were changed meanwhile")
	}
	for _, nodes := range c.Behind {
		if len(nodes) > MaxNodes {
			return badFormat("revoke narrowed certificates: more than %d nodes", MaxNodes)
		}
	}

	earlier := d.Grants.Authorities
	d.ownGrants()
	d.mapMayChange = true
	d.revokeNarrowed(c.Services, true)
	d.shareRevocations()

	for i, was := range earlier {
		if a := &d.Grants.Authorities[i]; a.Number != was.Number {
			a.Routine = &RoutineRevocations{Number: was.NumberBeforeRoutine(), Behind: c.Behind[a.Name]}
		}
	}

	// These revocations come last, because they clear GrantAuthority.Routine.
	d.revokeNarrowed(c.Services, false)
	return nil
}

// revokeNarrowed revokes the narrowed certificates that are older than the ones that the given services
// use, and drops their records. It handles only the records whose field IsRoutine equals isRoutine.
func (d *draft) revokeNarrowed(services []ServiceIssue, isRoutine bool) {
	lost := map[string][]Revoked{} // certificates to revoke, by CA name
	ended := map[*NarrowedCertificates]bool{}
	for _, s := range services {
		n := d.Grants.FindNarrowed(s.Node, s.Grant)
		node := d.Nodes[s.Node]
		if n == nil || n.IsRoutine != isRoutine || node.Incarnation != s.Incarnation || s.Issue <= n.Issue {
			continue
		}

		ended[n] = true
		serials := d.listNarrowedSerials(node, n)
		for _, r := range n.Roots {
			lost[r.Authority] = append(lost[r.Authority], serials...)
		}

		if isRoutine {
			d.recordRoutineRevocation(node.Name, n)
		} else {
			d.collectLostGrant(node.Name, n.Grant, serials, n.Roots)
		}
	}

	var kept []NarrowedCertificates
	for i, n := range d.Grants.Narrowed {
		if !ended[&d.Grants.Narrowed[i]] {
			kept = append(kept, n)
		}
	}
	d.Grants.Narrowed = kept

	for _, name := range slices.Sorted(maps.Keys(lost)) {
		d.revoke(name, lost[name])
	}
}

// recordRoutineRevocation adds the certificates of n to Revocations.Grants. A node's routine revocations
// have a record of their own, so that they do not change the entry for a grant that the node has lost.
func (d *draft) recordRoutineRevocation(node cluster.Name, n *NarrowedCertificates) {
	next := LostGrant{
		Holder:    describeNode(node),
		Grants:    []string{n.Grant},
		Version:   d.Head().Version,
		Expires:   n.Until,
		Keep:      n.Keep,
		Roots:     n.Roots,
		IsRoutine: true,
	}

	var kept []LostGrant
	for _, g := range d.Revocations.Grants {
		switch {
		case d.mayPrune(g.Expires, g.Keep, d.now):
		case g.IsRoutine && g.Holder == next.Holder:
			next = next.merge(g)
		default:
			kept = append(kept, g)
		}
	}

	d.Revocations.Grants = append(kept, next)
	d.Revocations.Forgotten += keepNewest(&d.Revocations.Grants, maxLostGrants)
}
