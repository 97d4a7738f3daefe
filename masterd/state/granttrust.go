package state

import (
	"bytes"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// A recovered state may lack revocations, and phases of rotations. The roster has the digest of what
// the nodes trust, so any node can hand that over, and none can forge it.

// CanAdopt reports whether newest is what the nodes trust, and the state has the keys of the roots
// that issue in it. Only then can it sign lists of revoked certificates that the services accept.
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

// adoptTrust takes over the roots and revocations that the nodes have. An authority that was removed
// meanwhile gets a new root, so that none of its certificates is valid again.
func (c *authoritiesWire) adoptTrust(d *draft) error {
	if !d.Grants.CanAdopt(c.Newest) {
		return conflict("this is not what the nodes trust, or the state lacks its keys")
	}
	replace := authoritiesWire{Step: AuthoritiesReplace, New: c.New}
	for i := range d.Grants.Authorities {
		a := &d.Grants.Authorities[i]
		if theirs := c.Newest.Authority(a.Name); theirs != nil {
			until := d.now.Add(grants.MaxLifetime) // the lifetimes of the lost history are not known
			a.adoptRoots(theirs.Roots, until)
			a.adoptRevoked(theirs.Revoked, until, d.computeKeep(grants.MaxLifetime))
			d.bumpList(a)
		} else if err := replace.change(d, a, time.Time{}); err != nil {
			return err
		}
	}
	d.Grants.Held = cluster.Digest{}
	return nil
}

// adoptRoots keeps the roots that the nodes trust. It leaves out a next root, which has issued
// nothing and must be replaced anyway. Roots that the state lacks are next ones, too, because they
// are newer than the one that issues.
func (a *GrantAuthority) adoptRoots(trusted [][]byte, ends time.Time) {
	var roots []GrantRoot
	for i, cert := range trusted {
		at := a.findRoot(cert)
		if at < 0 || (i > 0 && a.Next && at == len(a.Roots)-1) {
			continue
		}
		root := GrantRoot{Cert: cert, Key: a.Roots[at].Key}
		if i > 0 {
			root.Ends = ends
		}
		roots = append(roots, root)
	}
	a.Roots = roots
	a.Next = false
	a.Known = true
}

// adoptRevoked adds the certificates that the nodes know to be revoked.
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
}
