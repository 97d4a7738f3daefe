package services

import (
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// CRL signs a certificate revocation list with the contents of rev, and returns the list in DER. The
// list expires at the given time, but no later than the root certificate. If the given time is zero,
// the list expires together with the root certificate. The lists on the nodes have this long lifetime,
// because servers such as nginx refuse all clients once a list has expired.
func (r *Root) CRL(rev grants.Revocations, until time.Time) ([]byte, error) {
	if until.IsZero() {
		until = r.Cert.NotAfter
	}

	since := crlDate(rev)
	list := &x509.RevocationList{
		Number:     new(big.Int).SetUint64(rev.Number),
		ThisUpdate: since,
		NextUpdate: cluster.PickEarlier(until.UTC().Truncate(time.Second), r.Cert.NotAfter),
	}
	for _, s := range rev.Serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: s.Int(), RevocationTime: since})
	}

	der, err := x509.CreateRevocationList(nil, list, r.Cert, r.key())
	if err != nil {
		return nil, fmt.Errorf("sign list of revoked certificates: %w", err)
	}
	return der, nil
}

// crlDate returns the time to use as a CRL's ThisUpdate and as the revocation time of all its entries.
func crlDate(rev grants.Revocations) time.Time {
	return rev.Updated.UTC().Truncate(time.Second).Add(-backdate)
}

// crlExtensions is the number of extensions that a CRL must have: the authority key identifier and the
// CRL number.
const crlExtensions = 2

var errCRL = errors.New("list of revoked certificates: its content is not what the cluster says")

// CheckCRL verifies a DER certificate revocation list that is meant for a node. The list must be signed
// by the given root certificate, expire together with that certificate, and have exactly the contents
// of rev.
func CheckCRL(der, root []byte, rev grants.Revocations) error {
	issuer, err := parseRoot(root)
	if err != nil {
		return err
	}

	list, err := x509.ParseRevocationList(der)
	if err != nil {
		return fmt.Errorf("list of revoked certificates: %w", err)
	}
	if err := list.CheckSignatureFrom(issuer); err != nil {
		return fmt.Errorf("list of revoked certificates: %w", err)
	}

	date := crlDate(rev)
	if list.Number == nil || list.Number.Cmp(new(big.Int).SetUint64(rev.Number)) != 0 || len(list.Extensions) != crlExtensions ||
		!list.ThisUpdate.Equal(date) || !list.NextUpdate.Equal(issuer.NotAfter) || len(list.RevokedCertificateEntries) != len(rev.Serials) {
		return errCRL
	}

	for i, e := range list.RevokedCertificateEntries {
		if e.SerialNumber.Cmp(rev.Serials[i].Int()) != 0 || !e.RevocationTime.Equal(date) || len(e.Extensions) > 0 {
			return errCRL
		}
	}
	return nil
}
