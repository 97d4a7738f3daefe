package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

// listRemaining returns the list of revoked credentials that may still work. For a caller with admin
// permission, the master first queries the nodes. Other callers get the list from the stored reports,
// without the people's identities.
func (a *api) listRemaining(r *http.Request) (any, error) {
	isAdmin := getCaller(r).Permission.Allows(cluster.PermissionAdmin)
	list, err := a.readRemaining(r.Context(), isAdmin)
	if err != nil {
		return nil, err
	}
	if !isAdmin {
		list = list.HidePeople()
	}
	return wire.Remaining{Remaining: list, Findings: append(list.ListFindings().GroupByCause(), a.describeSearch(isAdmin)...)}, nil
}

// describeSearch returns findings about what the search for remaining access did not cover. Account
// names are hidden unless isAdmin is true, because they reveal people's names.
func (a *api) describeSearch(isAdmin bool) finding.List {
	list := a.b.DescribeSearch()
	if isAdmin {
		return list
	}
	for i, f := range list {
		list[i] = remaining.HideAccounts(f)
	}
	return list
}

func (a *api) readRemaining(ctx context.Context, refresh bool) (remaining.List, error) {
	if refresh {
		return a.b.RefreshRemaining(ctx)
	}
	return a.b.Remaining()
}

// dismissRemaining removes the requested entries from the list of remaining access. It removes either
// all of them or none.
func (a *api) dismissRemaining(r *http.Request) (any, error) {
	var body wire.RemainingDismiss
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	if len(body.IDs) == 0 {
		return nil, badRequest("Name at least one entry in ids")
	}

	list, err := a.readRemaining(r.Context(), false)
	if err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	c, chosen, err := ops.PlanDismissal(s, list, body.IDs)
	if err == nil && c.Body() != nil {
		err = a.commitCommand(r, c)
	}
	return wire.RemainingDismissed{Dismissed: chosen}, err
}
