package services

import (
	"errors"
	"fmt"

	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// The files of an authority. A grant of a certificate has them beside its pair, a grant of trust
// has only these.
const (
	rootFile     = "ca.pem"
	crlFile      = "crl.pem"
	crlDERFile   = "crl.der"
	trustP12File = "trust.p12"
)

// encodeFiles returns the files of the authority. A file in DER holds one list, so crl.der is that
// of the issuing root. Every root's list has all serial numbers that the authority has revoked.
func (a *authority) encodeFiles() (map[string][]byte, error) {
	store, err := services.EncodeTrustStore(a.Roots)
	if err != nil {
		return nil, err
	}
	return map[string][]byte{
		rootFile: services.PEM(services.PEMCertificate, a.Roots...), trustP12File: store,
		crlFile: services.PEM(services.PEMCRL, a.crls...), crlDERFile: a.crls[0],
	}, nil
}

// hasTrustOnly reports whether these are the files of a grant of trust.
func (h *held) hasTrustOnly() bool {
	return h.files[rootFile] != nil && h.files[crlFile] != nil && h.files[certFile] == nil && h.files[keyFile] == nil
}

var errNoAuthority = errors.New("the master did not send its authority")

// makeTrustChange returns the files of the item's authority, without a pair.
func (k *known) makeTrustChange(i *grants.Item) (*change, error) {
	a := k.authority(func(a *grants.Authority) bool { return a.Name == i.Authority() })
	if a == nil {
		return nil, errNoAuthority
	}
	files, err := a.encodeFiles()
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
	p.values, p.urgent = append(p.values, *next), true
}
