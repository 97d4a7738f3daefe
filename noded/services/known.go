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

// Want is what the map in force specifies about the grants (certificates, secrets and files) for this
// node's services.
type Want struct {
	Known  bool           // false if the roster is incomplete; the files are then left unchanged
	List   cluster.Digest // digest of this node's list of grants; zero if it has none
	Trust  cluster.Digest // digest of the service CAs and their revoked certificates
	Master cluster.NodeID // current master; zero if there is none
	Caller cluster.Digest // digest of the certificate with which this node calls the master
}

// same reports whether w and o require the same grant files. It ignores Master and Caller.
func (w *Want) same(o *Want) bool {
	return w.Known == o.Known && w.List == o.List && w.Trust == o.Trust
}

// Self identifies this node.
type Self struct {
	Node        cluster.NodeID
	Incarnation uint64
}

// known holds this node's grants and the service CAs' data, as fetched from the master and verified
// against the map.
type known struct {
	List  grants.List     `json:"list"`
	Trust grants.Trust    `json:"trust"`
	CRLs  []rpc.GrantCRLs `json:"crls"` // revocation lists of each CA, in the order of Trust.Authorities

	list, trust cluster.Digest
}

// follows reports whether k matches the digests in w. The digest of the CAs is ignored if no grant of
// this node involves a CA. It returns false if k is nil.
func (k *known) follows(w *Want) bool {
	return k != nil && k.list == w.List && (k.trust == w.Trust || !k.usesCA())
}

// usesCA reports whether any grant of this node involves a service CA, by providing a certificate or
// the CA's root certificates.
func (k *known) usesCA() bool {
	return slices.ContainsFunc(k.List.Items, func(i *grants.Item) bool { return i.Authority() != "" })
}

// units lists the systemd units that this node's grants are configured to reload.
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

// complete computes the digests of k and validates its content. The digests must match those from the
// map, which are in the argument want. That parameter may be nil if the digests have been checked
// before.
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

	if !k.usesCA() {
		k.Trust = grants.Trust{}
		k.CRLs = nil
		return nil
	}
	return k.checkCRLs()
}

// checkItems validates the names in items, because they become file paths and systemd unit names. It
// also checks that the items are sorted by name.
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

// authority is a service CA with its certificate revocation lists, one for each root certificate.
type authority struct {
	*grants.Authority
	crls [][]byte
}

// authority returns the first service CA for which ok returns true, or nil.
func (k *known) authority(ok func(*grants.Authority) bool) *authority {
	for n := range k.Trust.Authorities {
		if a := &k.Trust.Authorities[n]; ok(a) {
			return &authority{a, k.CRLs[n].Lists}
		}
	}
	return nil
}

// issuer returns the CA of the certificate grant i, and the DER root certificate that must sign the
// grant's certificates. Both are nil if the master's data lacks either.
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
