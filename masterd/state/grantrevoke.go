package state

import (
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// followGrants derives what the nodes get, and revokes the certificates for what they lost.
func (d *draft) followGrants(before *State) error {
	d.deriveGrants(before)
	if d.Grants == nil {
		return nil
	}
	d.followLostRoles(before)
	if before.Grants != nil {
		d.revokeLost(before)
	}
	if err := d.followPeople(); err != nil {
		return err
	}
	if d.ownsGrants {
		d.shareRevocations()
		d.limitRevoked()
		d.Grants.trust = d.Grants.Trust().Digest()
	}
	return d.checkRevoked(before)
}

// checkRevoked refuses a description that would revoke more certificates than nodes can get
// in one answer. Nothing else may be refused for this reason.
func (d *draft) checkRevoked(before *State) error {
	sum := d.Grants.countRevoked()
	if sum <= MaxRevoked || d.GrantsText() == before.GrantsText() {
		return nil
	}
	return conflict("this would revoke %d certificates, and the limit is %d", sum, MaxRevoked).
		WithHint("also remove the line [authority.NAME]: then all its certificates end at once, and the lists stay short. Other grants need another authority")
}

func (g *Grants) countRevoked() (sum int) {
	for _, a := range g.Authorities {
		sum += len(a.Revoked)
	}
	return sum
}

// revokeLost revokes the certificates of all nodes for grants that they have lost.
func (d *draft) revokeLost(before *State) {
	type step struct{ had, gets *grants.Selection }
	known := map[step][]*grants.Item{}
	lost := map[string][]Revoked{} // by authority
	for id, had := range before.lists {
		node := before.Nodes[id]
		now := d.lists[id]
		if had == now || node.Issued == nil || node.Issued.Incarnation != node.Incarnation {
			continue
		}

		s := step{had: had.gets}
		if now != nil && d.Nodes[id].Incarnation == node.Incarnation {
			s.gets = now.gets
		}

		items, ok := known[s]
		if !ok {
			items = s.had.Lost(s.gets)
			known[s] = items
		}

		for _, i := range items {
			serials := d.listSerials(node, i.Name)
			issuers := d.Grants.issuersOf(i)
			d.noteLostGrant(node.Name, i.Name, serials, before.Grants.listIssuingRoots(issuers...))
			for _, name := range issuers {
				lost[name] = append(lost[name], serials...)
			}
		}
		if len(items) > 0 && s.gets != nil {
			d.forgetRequest(id)
		}
	}

	for name, serials := range lost {
		d.revoke(name, serials)
	}
}

// forgetRequest keeps the master from answering a repeated request with certificates that
// were revoked in the meantime.
func (d *draft) forgetRequest(id cluster.NodeID) {
	n := *d.Nodes[id]
	issued := *n.Issued
	issued.Request = cluster.Digest{}
	n.Issued = &issued
	d.putNode(&n)
}

// issuersOf returns the authorities that may have issued certificates for a grant.
func (g *Grants) issuersOf(i *grants.Item) []string {
	names := []string{i.Certificate.Authority}
	for _, m := range g.Moved {
		if m.Grant == i.Name && !slices.Contains(names, m.Authority) {
			names = append(names, m.Authority)
		}
	}
	return names
}

// revoke adds certificates to the list of an authority, and drops those that have ended by
// themselves.
func (d *draft) revoke(authority string, serials []Revoked) {
	if len(serials) == 0 || d.Grants.Authority(authority) == nil {
		return
	}
	d.ownGrants()
	a := d.Grants.Authority(authority)
	all := slices.DeleteFunc(slices.Concat(a.Revoked, serials), func(r Revoked) bool { return d.mayPrune(r.Until, r.Keep, d.now) })
	slices.SortFunc(all, func(x, y Revoked) int { // of equal serials, the one that counts longest comes first
		return cmp.Or(slices.Compare(x.Serial[:], y.Serial[:]), y.Until.Compare(x.Until), cmp.Compare(resolveKeep(y.Keep), resolveKeep(x.Keep)))
	})
	a.Revoked = slices.CompactFunc(all, func(x, y Revoked) bool { return x.Serial == y.Serial })
	if d.FeatureLevel >= remaining.LevelMachines {
		a.LastRevoked = d.now
	}
	d.bumpList(a)
}

// shareRevocations adds what an authority has revoked to the list of each one whose grants also trust it.
// crl.der holds a single list, and must not let a revoked certificate of the other authority in.
func (d *draft) shareRevocations() {
	for again := true; again; {
		again = false
		for _, g := range d.Grants.Config.Grants {
			own := d.Grants.Authority(g.Authority())
			other := d.Grants.Authority(g.AlsoTrust)
			if own == nil || other == nil {
				continue
			}
			missing := selectRecords(other.Revoked, func(r Revoked) bool { return !d.mayPrune(r.Until, r.Keep, d.now) && !own.HasRevoked(r.Serial) })
			d.revoke(own.Name, missing)
			again = again || len(missing) > 0
		}
	}
}

// HasRevoked reports whether the authority's list has a certificate.
func (a *GrantAuthority) HasRevoked(serial grants.Serial) bool {
	_, ok := slices.BinarySearchFunc(a.Revoked, serial, func(r Revoked, s grants.Serial) int { return slices.Compare(r.Serial[:], s[:]) })
	return ok
}

// bumpList marks a new list of revoked certificates. After a jump ahead, it is dated just after the
// last one, so that services accept it whichever date is right.
func (d *draft) bumpList(a *GrantAuthority) {
	if d.FeatureLevel >= LevelVerbatim {
		a.Number += dailyLists
	}
	a.Number++
	date := d.now
	if date.After(d.LimitDate(date)) {
		date = times.PickEarlierExpiry(date, a.Updated.Add(time.Second))
	}
	a.Updated = date.Truncate(time.Second)
}

// listSerials lists the certificates of a grant that may be valid.
func (d *draft) listSerials(node *Node, grant string) (out []Revoked) {
	for _, span := range node.Issued.Live {
		for n := span.From; n <= span.To && !d.mayPrune(span.Until, span.Keep, d.now); n++ {
			out = append(out, Revoked{grants.SerialOf(node.UUID, node.Incarnation, n, grant), span.Until, span.Keep})
		}
	}
	return out
}

// FindIssue returns the number of the issue by which the node got the certificate of a grant with this
// serial number, or 0.
func (n *Node) FindIssue(grant, serial string) uint64 {
	for next, number := n.NextIssue(), n.NextIssue()-1; number > 0 && next-number <= maxLive; number-- {
		if grants.SerialOf(n.UUID, n.Incarnation, number, grant).String() == serial {
			return number
		}
	}
	return 0
}
