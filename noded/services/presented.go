package services

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// checkTime is how long all services together may take to present their certificates.
const checkTime = time.Second

// addPresented adds the certificates that the services with the key check present. The report is
// older, so a unit that it does not list has ended its reload or restart.
func (f *Follower) addPresented(ctx context.Context, r *rpc.GrantsReport) {
	f.status.mu.Lock()
	k := f.status.known
	f.status.mu.Unlock()
	if k == nil {
		return
	}
	ctx, cancel := slack.WithTimeout(ctx, checkTime)
	defer cancel()
	_ = inParallel(r.Grants, func(n int, g rpc.GrantReport) error {
		i := k.List.Item(g.Name)
		if i == nil || i.Check == "" || g.Serial == "" || isLoading(r, i) {
			return nil
		}
		if cert, err := fetchPresented(ctx, &k.List, i); err != nil {
			r.Grants[n].Unchecked = err.Error()
		} else {
			r.Grants[n].Presented = fmt.Sprintf("%.20x", cert.SerialNumber.Bytes())
		}
		return nil
	})
}

func isLoading(r *rpc.GrantsReport, i *grants.Item) bool {
	isAwaited := func(p rpc.UnopenedPart) bool {
		return p.Grant == i.Name && p.Part == grants.PartCertificate && p.State == rpc.UnopenedLoading
	}
	return slices.ContainsFunc(r.Units, func(u rpc.UnitReport) bool { return u.Unit == i.Unit() && !u.Manual }) ||
		slices.ContainsFunc(r.Services, func(s rpc.ServiceReport) bool { return slices.ContainsFunc(s.Unopened, isAwaited) })
}

// fetchPresented begins a TLS handshake, and ends it when the server has sent its certificate.
func fetchPresented(ctx context.Context, l *grants.List, i *grants.Item) (*x509.Certificate, error) {
	at, err := grants.ResolveCheck(i.Check, append(slices.Clip(l.Addresses), netip.Addr{})[0])
	if err != nil {
		return nil, err
	}
	if !isLocalAddress(at.Addr()) {
		return nil, fmt.Errorf("%s is no address of this machine", at.Addr())
	}
	names, _ := i.Certificate.Resolve(l)
	name := strings.Replace(append(names, at.Addr().String())[0], "*", "rolekey", 1)
	dialer := tls.Dialer{Config: &tls.Config{ServerName: name, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}}
	conn, err := dialer.DialContext(ctx, "tcp", at.String())
	if refusal, ok := errors.AsType[*tls.CertificateVerificationError](err); ok { // no root is trusted
		return refusal.UnverifiedCertificates[0], nil
	}
	if err == nil {
		err = errors.Join(errors.New("the server has sent no certificate"), conn.Close())
	}
	return nil, err
}

func isLocalAddress(address netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // then only loopback is known
	return address.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(address.AsSlice())
	})
}
