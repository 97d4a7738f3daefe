package state

import (
	"fmt"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki/services"
)

// revocations returns the content of the authority's lists of revoked certificates.
func (a *GrantAuthority) revocations() grants.Revocations {
	r := grants.Revocations{Number: a.Number, Updated: a.Updated, Serials: make([]grants.Serial, len(a.Revoked))}
	for i, c := range a.Revoked {
		r.Serials[i] = c.Serial
	}
	return r
}

// Issuer returns the root that issues the authority's certificates.
func (a *GrantAuthority) Issuer() (*services.Root, error) {
	return services.ParseRoot(a.Roots[0].Cert, a.Roots[0].Key)
}

// SignLists returns the list of revoked certificates as each of the authority's roots signs it,
// in DER. Equal states give equal bytes. The lists are valid until the given time; if that is
// zero, as long as the root.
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

// dailyLists is how many numbers lie between two lists for the nodes. That is enough for one on
// each day that a root is valid.
const dailyLists = 9999

// DailyList returns a copy of the authority with the number and the date of the list that clients
// outside the cluster get on the day of now. Programs that hold two lists use the one with the
// higher number (RFC 5280, 5.2.3), so it lies between those of the nodes' current and next list.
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
