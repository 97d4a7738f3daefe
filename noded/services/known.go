package services

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// Want is what the map in force says about the services of this node.
type Want struct {
	Known  bool           // false: the roster is not complete, so everything stays as it is
	List   cluster.Digest // of what the node gets; zero: nothing
	Trust  cluster.Digest // of the authorities and the certificates that they revoked
	Master cluster.NodeID // zero: none
	Caller cluster.Digest // of the certificate with which this node calls the master
}

// same reports whether the files need not change between the two.
func (w *Want) same(o *Want) bool {
	return w.Known == o.Known && w.List == o.List && w.Trust == o.Trust
}

// Self says which node this is.
type Self struct {
	Node        cluster.NodeID
	Incarnation uint64
}

// known is what the node has been told by the master, and has checked.
type known struct {
	List  grants.List     `json:"list"`
	Trust grants.Trust    `json:"trust"`
	CRLs  []rpc.GrantCRLs `json:"crls"` // in the order of Trust.Authorities

	list, trust cluster.Digest
}

// follows reports whether this is what the map says. Without certificates or trust, the
// authorities do not matter.
func (k *known) follows(w *Want) bool {
	return k != nil && k.list == w.List && (k.trust == w.Trust || !k.certified())
}

// certified reports whether the node gets the files of an authority.
func (k *known) certified() bool {
	return slices.ContainsFunc(k.List.Items, func(i *grants.Item) bool { return i.Authority() != "" })
}

// units lists the units that the grants name.
func (k *known) units() (names []string) {
	for _, i := range k.List.Items {
		if i.Reload != "" {
			names = append(names, i.Reload)
		}
	}
	return names
}

var errOtherMap = cluster.Errorf(cluster.CodeConflict, "the master's answer is not what this node's map says").
	WithHint("the next map may be on its way; the node tries again automatically")

// complete computes the hashes, and checks all content. The hashes must be those that the map
// says. want may be nil if they were checked before.
func (k *known) complete(self Self, want *Want) error {
	for _, i := range k.List.Items {
		if i == nil {
			return errOtherMap
		}
		i.Sealed()
	}
	k.list, k.trust = k.List.Digest(), k.Trust.Digest()
	switch {
	case want != nil && !k.follows(want):
		return errOtherMap
	case k.List.Node != self.Node || k.List.Incarnation != self.Incarnation:
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the master's answer is for another node")
	}
	if err := checkItems(k.List.Items); err != nil {
		return err
	}
	if !k.certified() {
		k.Trust = grants.Trust{}
		k.CRLs = nil
		return nil
	}
	return k.checkCRLs()
}

// checkItems makes sure that names are names: paths and units are made of them.
func checkItems(items []*grants.Item) error {
	for n, i := range items {
		errs := []error{grants.CheckName(i.Name)}
		if i.Group != "" {
			errs = append(errs, grants.CheckGroup(i.Group))
		}
		if i.Reload != "" {
			errs = append(errs, grants.CheckUnit(i.Reload))
		}
		if i.Restart != "" {
			errs = append(errs, grants.CheckUnit(i.Restart))
		}
		if i.Authority() == "" && i.Secret == "" {
			errs = append(errs, grants.CheckName(i.File))
		}
		if n > 0 && items[n-1].Name >= i.Name {
			errs = append(errs, errors.New("the grants are not sorted"))
		}
		if err := errors.Join(errs...); err != nil {
			return fmt.Errorf("check grants: %w", err)
		}
	}
	return nil
}

func (k *known) checkCRLs() error {
	if len(k.CRLs) != len(k.Trust.Authorities) {
		return errOtherMap
	}
	for n, a := range k.Trust.Authorities {
		if len(a.Roots) == 0 || len(k.CRLs[n].Lists) != len(a.Roots) {
			return errOtherMap
		}
		for r, root := range a.Roots {
			if err := services.CheckCRL(k.CRLs[n].Lists[r], root, a.Revoked); err != nil {
				return fmt.Errorf("authority %s: %w", a.Name, err)
			}
		}
	}
	return nil
}

// authority is an authority with its lists of revoked certificates.
type authority struct {
	*grants.Authority
	crls [][]byte
}

// authority returns the authority for which ok is true, or nil.
func (k *known) authority(ok func(*grants.Authority) bool) *authority {
	for n := range k.Trust.Authorities {
		if a := &k.Trust.Authorities[n]; ok(a) {
			return &authority{a, k.CRLs[n].Lists}
		}
	}
	return nil
}

// issuer returns the authority of a grant, and its certificate that signs; nil if the master
// named none.
func (k *known) issuer(i *grants.Item) (*authority, []byte) {
	a := k.authority(func(a *grants.Authority) bool { return a.Name == i.Certificate.Authority })
	if a == nil {
		return nil, nil
	}
	for _, root := range a.Roots {
		if cluster.DigestOf(root) == i.Issuer {
			return a, root
		}
	}
	return nil, nil
}
