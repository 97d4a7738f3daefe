package services

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/noded/units"
	"rolekey/rpc"
)

// checkTime is the total timeout for the TLS handshakes that check which certificates the local
// services present.
const checkTime = time.Second

// addPresented connects to each service whose grant has a "check" address, and adds to the report r
// what the service presents in the TLS handshake. It skips the services that the report shows as still
// reloading or restarting. The report was built before the handshakes, so all other services have
// finished loading when they are checked.
func (f *Follower) addPresented(ctx context.Context, r *rpc.GrantsReport) {
	f.status.mu.Lock()
	k := f.status.known
	f.status.mu.Unlock()
	if k == nil {
		return
	}

	ctx, cancel := slack.WithTimeout(ctx, checkTime)
	defer cancel()

	roots := map[string]*rpc.RootsReport{}
	for n := range r.Roots {
		roots[r.Roots[n].Grant] = &r.Roots[n]
	}

	_ = inParallel(r.Grants, func(n int, g rpc.GrantReport) error {
		i := k.List.Item(g.Name)
		if i == nil || i.Check == "" || g.Serial == "" || isLoading(r, i, grants.PartCertificate) {
			return nil
		}

		var result units.ProbeResult
		port, err := locateCheck(&k.List, i)
		if err == nil {
			result, err = units.ProbeServer(ctx, port)
		}
		if err != nil {
			r.Grants[n].Unchecked, r.Grants[n].Unanswered = err.Error(), !result.Answered
		}

		if result.Certificate != nil {
			r.Grants[n].Presented = fmt.Sprintf("%.20x", result.Certificate.SerialNumber.Bytes())
		}
		if roots[g.Name] != nil && !isLoading(r, i, grants.PartRoots) {
			roots[g.Name].Requested = result.Requested
			roots[g.Name].NoClientAuth = result.NoClientAuth
		}
		return nil
	})
}

func isLoading(r *rpc.GrantsReport, i *grants.Item, part grants.Part) bool {
	isAwaited := func(p rpc.UnopenedPart) bool {
		return p.Grant == i.Name && p.Part == part && p.State == rpc.UnopenedLoading
	}
	return slices.ContainsFunc(r.Units, func(u rpc.UnitReport) bool { return u.Unit == i.Unit() && !u.Manual }) ||
		slices.ContainsFunc(r.Services, func(s rpc.ServiceReport) bool { return slices.ContainsFunc(s.Unopened, isAwaited) })
}

// locateCheck returns the TLS server specified by the "check" setting of the grant i. The result is
// zero if the grant has no such setting or no certificate.
func locateCheck(l *grants.List, i *grants.Item) (units.ProbeTarget, error) {
	if i.Check == "" || i.Certificate == nil {
		return units.ProbeTarget{}, nil
	}
	at, err := grants.ResolveCheck(i.Check, append(slices.Clip(l.Addresses), netip.Addr{})[0])
	names, _ := i.Certificate.Resolve(l)
	return units.ProbeTarget{Address: at, Name: strings.Replace(append(names, at.Addr().String())[0], "*", "rolekey", 1)}, err
}
