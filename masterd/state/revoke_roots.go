package state

import (
	"slices"

	"rolekey/cluster"
)

// IssuingRoot identifies a root certificate of a service CA that may have issued a revoked certificate.
type IssuingRoot struct {
	Authority string         `json:"authority"`
	Root      cluster.Digest `json:"root"` // digest of the root certificate
}

// listIssuingRoots returns the root certificates of the named CAs that may have issued certificates. It
// leaves out a root certificate that a rotation has prepared but not yet put in use.
func (g *Grants) listIssuingRoots(authorities ...string) (list []IssuingRoot) {
	for _, name := range authorities {
		a := g.Authority(name)
		if a == nil {
			continue
		}
		for i, r := range a.Roots {
			if !a.Next || i < len(a.Roots)-1 {
				list = append(list, IssuingRoot{name, cluster.DigestOf(r.Cert)})
			}
		}
	}
	return list
}

// joinRoots returns a followed by the elements of b that are not in a.
func joinRoots(a, b []IssuingRoot) []IssuingRoot {
	return slices.Concat(a, selectRecords(b, func(r IssuingRoot) bool { return !slices.Contains(a, r) }))
}

// forgetFormerRoots drops the records of revoked or narrowed certificates that can only have been issued by retired
// root certificates of the CA a. Call it only when the CA's rotation has finished, because until then
// services may still trust those root certificates.
func (d *draft) forgetFormerRoots(a *GrantAuthority) {
	present := cluster.DigestOf(a.Roots[0].Cert)
	isFormer := func(r IssuingRoot) bool { return r.Authority == a.Name && r.Root != present }

	var kept []LostGrant
	for _, g := range d.Revocations.Grants {
		isUnknown := len(g.Roots) == 0
		g.Roots = dropRecords(g.Roots, isFormer)
		if isUnknown || len(g.Roots) > 0 {
			kept = append(kept, g)
		}
	}
	d.Revocations.Grants = kept
	d.forgetNarrowedRoots(isFormer)

	d.Grants.People = dropRecords(d.Grants.People, func(c PersonCertificate) bool {
		return !c.Revoked.IsZero() && !c.IsAssumed() && isFormer(IssuingRoot{c.Authority, c.Root})
	})
}
