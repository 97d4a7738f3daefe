package services

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// encodeFiles returns the files with the CA's root certificates and CRLs, by file name. A DER file can
// hold only one CRL, so crl.der has the CRL of the root that currently issues. No revocation is lost,
// since each root's CRL has all serial numbers that the CA has revoked.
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

// addTrusted returns the given CA, extended with the root certificates and CRLs of the other CAs that
// the grant i trusts. If the grant has no also_trust setting, the CA is returned unchanged. While the
// grant is moving to another CA, the given CA is the issuer of the old certificate, not the grant's
// configured CA.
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

// hasTrustOnly reports whether the files include root certificates and CRLs but no certificate or key,
// as those of a trust grant do.
func (h *held) hasTrustOnly() bool {
	return h.files[grants.RootFile] != nil && h.files[grants.CRLFile] != nil && h.files[grants.CertFile] == nil && h.files[grants.KeyFile] == nil
}

var errNoAuthority = errors.New("the master did not send its authority")

// makeTrustChange returns a change that gives the grant i only the root certificates and CRLs of its
// CAs, without a certificate or key.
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

// addTrust plans the initial files of a trust grant, which provides only a CA's root certificates and
// CRLs. Later updates of these files can revoke certificates, so the method known.cut plans such
// updates.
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
