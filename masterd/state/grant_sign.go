package state

import (
	"fmt"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki/services"
)

// revocations returns the content of the CA's revocation list: its number, its date and the revoked
// serial numbers.
func (a *GrantAuthority) revocations() grants.Revocations {
	r := grants.Revocations{Number: a.Number, Updated: a.Updated, Serials: make([]grants.Serial, len(a.Revoked))}
	for i, c := range a.Revoked {
		r.Serials[i] = c.Serial
	}
	return r
}

// Issuer returns the root certificate and key with which the CA currently issues certificates.
func (a *GrantAuthority) Issuer() (*services.Root, error) {
	return services.ParseRoot(a.Roots[0].Cert, a.Roots[0].Key)
}

// SignLists returns one DER copy of the CA's revocation list for each of the CA's root certificates,
// signed with that certificate's key. Equal states give equal bytes. The lists expire at the given
// time. If that time is zero, each list expires together with its root certificate.
func (a *GrantAuthority) SignLists(until time.Time) ([][]byte, error) {
	rev := a.revocations()
	lists := make([][]byte, len(a.Roots))
	for i, r := range a.Roots {
		root, err := services.ParseRoot(r.Cert, r.Key)
		if err != nil {
			return nil, fmt.Errorf("authority %s: %w", a.Name, err)
		}
		if lists[i], err = root.CRL(rev, until); err != nil {
			return nil, fmt.Errorf("authority %s: %w", a.Name, err)
		}
	}
	return lists, nil
}

// dailyLists is how many sequence numbers are skipped between two consecutive revocation lists for the
// nodes. DailyList uses these numbers, and they suffice for one list on each day of a root
// certificate's lifetime.
const dailyLists = 9999

// DailyList returns a copy of the given CA, with the sequence number and the date for today's
// revocation list. That list is served to clients outside the cluster; the nodes get separate lists. A
// program that has two lists uses the one with the higher number (RFC 5280, 5.2.3). So today's number
// is above that of the nodes' current list, and below that of their next list.
func (s *State) DailyList(a GrantAuthority, now time.Time) *GrantAuthority {
	const day = 24 * time.Hour
	today := now.UTC().Truncate(day)
	if s.FeatureLevel >= LevelVerbatim {
		days := max(0, today.Sub(a.Updated.UTC().Truncate(day))/day)
		a.Number += min(uint64(days)+1, dailyLists)
	}
	if today.After(a.Updated) {
		a.Updated = today
	}
	return &a
}
