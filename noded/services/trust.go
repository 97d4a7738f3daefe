package services

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// encodeFiles returns the files of the authority. A file in DER holds one list, so crl.der is that
// of the issuing root. Every root's list has all serial numbers that the authority has revoked.
func (a *authority) encodeFiles() (map[string][]byte, error) {
	store, err := services.EncodeTrustStore(a.Roots)
	if err != nil {
		return nil, err
	}
	return map[string][]byte{
		grants.RootFile: services.PEM(services.PEMCertificate, a.Roots...), grants.TrustP12File: store,
		grants.CRLFile: services.PEM(services.PEMCRL, a.crls...), grants.CRLDERFile: a.crls[0],
	}, nil
}

// addTrusted returns an authority with the further roots and lists that an item with also_trust has. While
// the item waits for the certificate of another issuer, a is not its own authority.
func (k *known) addTrusted(a *authority, i *grants.Item) *authority {
	if i.AlsoTrust == "" {
		return a
	}
	all := &authority{new(*a.Authority), a.crls}
	for _, name := range i.ListAuthorities() {
		if other := k.authority(func(o *grants.Authority) bool { return o.Name == name }); other != nil && name != a.Name {
			all.Roots = slices.Concat(all.Roots, other.Roots)
			all.crls = slices.Concat(all.crls, other.crls)
		}
	}
	return all
}

// hasTrustOnly reports whether these are the files of a grant of trust.
func (h *held) hasTrustOnly() bool {
	return h.files[grants.RootFile] != nil && h.files[grants.CRLFile] != nil && h.files[grants.CertFile] == nil && h.files[grants.KeyFile] == nil
}

var errNoAuthority = errors.New("the master did not send its authority")

// makeTrustChange returns the files of the item's authority, without a pair.
func (k *known) makeTrustChange(i *grants.Item) (*change, error) {
	a := k.authority(func(a *grants.Authority) bool { return a.Name == i.Authority() })
	if a == nil {
		return nil, errNoAuthority
	}
	files, err := k.addTrusted(a, i).encodeFiles()
	if err != nil {
		return nil, fmt.Errorf("authority %s: %w", a.Name, err)
	}
	return &change{i, files, k.madeOf(i)}, nil
}

// addTrust plans the first files of a grant of trust. Later ones can revoke, so they are part of
// the cut.
func (p *plan) addTrust(k *known, i *grants.Item, have held) {
	r := rpc.GrantReport{Name: i.Name, Missing: len(have.files) == 0 || have.ofOtherKind(i)}
	p.reports[i.Name] = r
	if !r.Missing {
		p.right[i.Name] = k.madeOf(i)
		return
	}
	next, err := k.makeTrustChange(i)
	if err != nil {
		p.bar(r, err)
		return
	}
	p.values = append(p.values, *next)
	p.urgent = true
}
