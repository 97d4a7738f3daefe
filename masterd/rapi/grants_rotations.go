package rapi

import (
	"context"
	"slices"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// describeAuthorities returns the status of each service CA, including its rotation if one is in
// progress.
func (a *api) describeAuthorities(ctx context.Context, s *state.State) (out []wire.AuthorityStatus, err error) {
	if s.Grants == nil {
		return nil, nil
	}

	rotations, err := a.b.RefreshRotations(ctx)
	if err != nil {
		return nil, err
	}

	for _, authority := range s.Grants.Authorities {
		status := wire.AuthorityStatus{Name: authority.Name, Renew: s.Grants.Config.ResolveRenewMode(authority.Name)}
		if at := slices.IndexFunc(rotations, func(r grants.Rotation) bool { return r.Authority == authority.Name }); at >= 0 {
			status.Rotation = &rotations[at]
			status.Overdue = rotations[at].IsOverdue(a.now())
		}
		out = append(out, status)
	}
	return out, nil
}
