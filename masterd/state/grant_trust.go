package state

import (
	"bytes"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// A recovered state may have missed revocations and steps of CA rotations. The functions in this file
// catch up from the root certificates and revocations that the nodes have. The roster contains a digest
// of this data, so any node can supply it, and no node can forge it.

// CanAdopt reports whether a recovered state can take over the given root certificates and revocations.
// They must match g.Held, the digest of what the nodes trust. The state must also have the key of each
// CA's issuing root certificate. Without these keys, the master could not sign revocation lists that
// the services accept.
func (g *Grants) CanAdopt(newest *grants.Trust) bool {
	if newest == nil || g.Held.IsZero() || newest.Digest() != g.Held {
		return false
	}
	return !slices.ContainsFunc(g.Authorities, func(a GrantAuthority) bool {
		theirs := newest.Authority(a.Name)
		return theirs != nil && (len(theirs.Roots) == 0 || a.findRoot(theirs.Roots[0]) < 0)
	})
}

func (a *GrantAuthority) findRoot(cert []byte) int {
	return slices.IndexFunc(a.Roots, func(r GrantRoot) bool { return bytes.Equal(r.Cert, cert) })
}

// adoptTrust takes over the root certificates and revocations that the nodes have, after a recovery. No
// certificate of a CA that was dropped after the state was saved may become valid again. Such a CA
// becomes dormant or, below LevelDormant, gets a new root certificate.
func (c *authoritiesWire) adoptTrust(d *draft) error {
	if !d.Grants.CanAdopt(c.Newest) {
		return conflict("this is not what the nodes trust, or the state lacks its keys")
	}

	// Assume the longest lifetime, because the certificates issued after the state was saved are unknown.
	until, keep := d.now.Add(grants.MaxLifetime), d.computeKeep(grants.MaxLifetime)

	for i := range d.Grants.Dormant {
		a := &d.Grants.Dormant[i]
		if theirs := c.Newest.Authority(a.Name); theirs != nil { // the CA has returned after the state was saved
			a.adoptRevoked(theirs.Revoked, until, keep)
		}
	}

	replace := authoritiesWire{Step: AuthoritiesReplace, New: c.New}
	for _, name := range d.Grants.Config.Authorities {
		a := d.Grants.Authority(name)
		switch theirs := c.Newest.Authority(name); {
		case theirs != nil:
			a.adoptRoots(theirs.Roots, until)
			a.adoptRevoked(theirs.Revoked, until, keep)
			d.bumpList(a)
		case a.IsAfterRecovery:
			// The nodes cannot know the CA yet.
		case d.FeatureLevel >= LevelDormant:
			d.dropOutdatedAuthority(name)
		default:
			if err := replace.change(d, a, time.Time{}); err != nil {
				return err
			}
		}
	}

	d.Grants.Held = cluster.Digest{}
	return nil
}

// endRecoveryMarks clears GrantAuthority.IsAfterRecovery in all CAs, unless g.Held is still set.
func (g *Grants) endRecoveryMarks() {
	if g.Held.IsZero() {
		for i := range g.Authorities {
			g.Authorities[i].IsAfterRecovery = false
		}
	}
}

// adoptRoots sets a.Roots to the given root certificates. The first of them issues new certificates.
// For each of the others, GrantRoot.Expires is set to the given time.
//
// A root certificate that is only prepared to issue next is left out, because it has issued nothing and
// must be replaced anyway. A root certificate that is unknown to the state is left out too: it is newer
// than the issuing one, so it can only be a prepared one.
func (a *GrantAuthority) adoptRoots(trusted [][]byte, ends time.Time) {
	var roots []GrantRoot
	for i, cert := range trusted {
		at := a.findRoot(cert)
		if at < 0 || (i > 0 && a.Next && at == len(a.Roots)-1) {
			continue
		}

		root := GrantRoot{Cert: cert, Key: a.Roots[at].Key}
		if i > 0 {
			root.Expires = ends
		}
		roots = append(roots, root)
	}

	a.Roots = roots
	a.Next = false
	a.Known = true
}

// adoptRevoked merges the revocation list that the nodes have into the CA's own list. The
// parameters until and keep give the expiry of the added entries, as a date and as a value of
// RunningTime.Total.
func (a *GrantAuthority) adoptRevoked(theirs grants.Revocations, until time.Time, keep time.Duration) {
	bySerial := func(x, y Revoked) int { return slices.Compare(x.Serial[:], y.Serial[:]) }
	all := slices.Clone(a.Revoked)
	for _, serial := range theirs.Serials {
		if _, known := slices.BinarySearchFunc(a.Revoked, Revoked{Serial: serial}, bySerial); !known {
			all = append(all, Revoked{serial, until, keep})
		}
	}
	slices.SortFunc(all, bySerial)
	a.Revoked = all
	a.Number = max(a.Number, theirs.Number)
	a.LastRevoked = time.Time{}
	a.Routine = nil
}
