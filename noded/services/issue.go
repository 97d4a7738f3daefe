package services

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// pending is an outstanding request for certificates, with the new private keys. It is repeated
// unchanged until the certificates arrive, so that a lost reply does not make the master issue them
// again.
type pending struct {
	request rpc.GrantCertsRequest
	keys    map[string]crypto.Signer // new private keys, by grant name
	made    time.Time
}

// pendingTime is how long the same certificate request is repeated while its replies are unusable.
// After that, a request with new keys replaces it.
const pendingTime = time.Hour

func newPending(list cluster.Digest, due []*grants.Item, now time.Time) (*pending, error) {
	p := &pending{request: rpc.GrantCertsRequest{List: list}, keys: map[string]crypto.Signer{}, made: now}
	for _, i := range due {
		key, err := pki.GenerateKey()
		if err != nil {
			return nil, err
		}
		csr, err := pki.NewCSR(key)
		if err != nil {
			return nil, err
		}

		p.keys[i.Name] = key
		p.request.Requests = append(p.request.Requests, rpc.GrantCSR{Grant: i.Name, CSR: csr})
	}
	return p, nil
}

// covers reports whether the request p can be reused. The request must have been made for the list of
// grants with the given digest, and must have a key for each of the given grants. p may be nil.
func (p *pending) covers(list cluster.Digest, due []*grants.Item) bool {
	if p == nil || p.request.List != list {
		return false
	}
	for _, i := range due {
		if p.keys[i.Name] == nil {
			return false
		}
	}
	return true
}

// issue requests certificates for all the given grants with one call to the master, and installs the
// certificates. A grant keeps its current certificate and key unless the new certificate passes
// validation.
func (f *Follower) issue(ctx context.Context, want Want, k *known, due []*grants.Item) (err error) {
	if len(due) == 0 {
		return nil
	}
	if want.Master.IsZero() {
		return errNoMaster
	}

	if !f.pending.covers(k.list, due) {
		if f.pending, err = newPending(k.list, due, f.cfg.Now()); err != nil {
			return err
		}
	}

	reply, err := f.cfg.Master.Certificates(ctx, want.Master, f.pending.request)
	if err != nil {
		return f.markPostdated(fmt.Errorf("ask the master for certificates: %w", err), due)
	}

	changes, err := f.receive(k, due, reply.Certificates)
	isOld := err != nil && f.cfg.Now().Sub(f.pending.made).Abs() > pendingTime
	if errors.Is(err, errDates) {
		// Keep the request, because certificates for new keys would get the same dates.
		isOld = false
		err = fmt.Errorf("%w; the master's clock shows %s", err, clocks.FormatTime(reply.Time))
	}

	useless := errors.Is(err, errRevoked) || errors.Is(err, errNotIssued) || isOld
	if err = errors.Join(err, f.write(ctx, want, changes, f.renewed)); err == nil || useless {
		f.pending = nil
	}
	return err
}

// receive validates the DER certificates that the master has issued for f.pending. It returns the new
// files for each of the given grants that got a valid certificate, and the errors of the other grants.
func (f *Follower) receive(k *known, due []*grants.Item, ders [][]byte) (out []change, err error) {
	p := f.pending
	if len(ders) != len(p.request.Requests) {
		return nil, fmt.Errorf("the master issued %d certificates instead of %d", len(ders), len(p.request.Requests))
	}

	issued := map[string][]byte{}
	for n, r := range p.request.Requests {
		issued[r.Grant] = ders[n]
	}

	var errs []error
	for _, i := range due {
		var files map[string][]byte
		err := task.Contain(func() (err error) {
			files, err = p.accept(k, i, issued[i.Name], f.cfg.Now(), f.isUrgent())
			return err
		})
		if err != nil {
			err = fmt.Errorf("the new certificate is not used: %w", err)
			f.status.fail(i.Name, err)
			errs = append(errs, fmt.Errorf("grant %s: %w", i.Name, err))
			continue
		}

		out = append(out, change{i, files, k.madeOf(i)})
	}

	return out, errors.Join(errs...)
}

// errNotIssued means that the master's reply has no certificate for a grant. The master gives a reason
// only if it can issue none of the certificates in a request.
var errNotIssued = errors.New("the master could not issue it")

func (p *pending) accept(k *known, i *grants.Item, der []byte, now time.Time, urgent bool) (map[string][]byte, error) {
	if len(der) == 0 {
		return nil, errNotIssued
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}

	next := pair{cert, p.keys[i.Name]}
	if err := next.check(k, i, now); err != nil {
		return nil, err
	}
	if err := next.checkFresh(now, urgent); err != nil {
		return nil, err
	}

	a, _ := k.issuer(i)
	return next.files(k.addTrusted(a, i), i.Certificate.PKCS12)
}

// renewed records and logs that a grant has a new certificate. It removes the key from the pending
// request, so that the next certificate gets a new key.
func (f *Follower) renewed(c change) {
	delete(f.pending.keys, c.item.Name)
	r := readPair(c.files).report(c.item.Name)
	f.status.report(r)
	ends := r.Ends.UTC().Format(time.RFC3339)
	f.cfg.Audit.Write(audit.Event{
		Act:    audit.GrantReceived,
		Target: c.item.Name,
		After:  audit.Values{"serial": r.Serial, "not_after": ends},
	})
	f.cfg.Log.Info("a service has a new certificate", zap.String("grant", c.item.Name), zap.String("not_after", ends))
}
