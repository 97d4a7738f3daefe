package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/rapi/wire"
)

// RemainingLister is a Backend that lists the revoked credentials that may still work. Both
// methods fail on a node that is not the master.
type RemainingLister interface {
	// RefreshRemaining asks the nodes first.
	RefreshRemaining(ctx context.Context) (remaining.List, error)
	// Remaining uses the reports that the master has.
	Remaining() (remaining.List, error)
}

// SearchDescriber is a RemainingLister that also says what the nodes have not asked or searched.
type SearchDescriber interface {
	DescribeSearch() finding.List
}

// listRemaining answers the list of remaining access. Only administrators make the master ask
// the nodes, and only they learn who the people are.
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

// describeSearch gives details only to administrators, because the names of accounts are those of people.
func (a *api) describeSearch(isAdmin bool) finding.List {
	b, ok := a.b.(SearchDescriber)
	if !ok {
		return nil
	}
	list := b.DescribeSearch()
	if isAdmin {
		return list
	}
	for i, f := range list {
		list[i] = remaining.HideAccounts(f)
	}
	return list
}

func (a *api) readRemaining(ctx context.Context, refresh bool) (remaining.List, error) {
	lister, ok := a.b.(RemainingLister)
	switch {
	case !ok:
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot list the remaining access")
	case refresh:
		return lister.RefreshRemaining(ctx)
	}
	return lister.Remaining()
}

// dismissRemaining takes entries off the list: all that the request names, or none.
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
	c, chosen, err := directops.PlanDismissal(s, list, body.IDs)
	if err == nil && c.Body() != nil {
		err = a.commitCommand(r, c)
	}
	return wire.RemainingDismissed{Dismissed: chosen}, err
}
