package access

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Services is what a node has said about the revocation lists and secrets that its services have loaded.
// The zero value means that it has said nothing. It confirms something only while the digests match the state.
type Services struct {
	Trust     cluster.Digest              // that its files follow
	List      cluster.Digest              // of the grants about which the master asked
	Follows   bool                        // the node has applied that list
	Stale     []string                    // grants whose unit may run with an earlier revocation list
	Reloading bool                        // the outcome of a reload is not known yet
	Secrets   map[string]restarts.Loading // by unit; see restarts.JudgeSecrets
}

// NewServices returns what the master keeps of a node's report about its grants.
func NewServices(list *grants.List, r *rpc.GrantsReport) Services {
	s := Services{Trust: r.Trust, List: list.Digest(), Follows: r.List == list.Digest(), Secrets: map[string]restarts.Loading{}}
	for _, unit := range restarts.ListUnits(list, r) {
		s.Secrets[unit] = restarts.JudgeSecrets(list, r, unit)
	}

	for _, i := range restarts.ListStale(list, r) {
		s.Stale = append(s.Stale, i.Name)
	}

	for _, i := range list.Items {
		hasList := restarts.Service{Item: i, Report: r}.HasStartedWith(grants.PartCRL)
		if i.Reload == "" || hasList || restarts.IsStopped(restarts.FindService(r, i.Reload)) {
			continue
		}

		switch restarts.JudgeLoading(r, i.Reload) {
		case restarts.LoadingFailed:
			s.Stale = append(s.Stale, i.Name)
		case restarts.LoadingDue:
			s.Reloading = true
		}
	}
	return s
}

// areServicesKnown reports whether a node has answered for its present grants and revocation lists.
func (a *assessment) areServicesKnown(id cluster.NodeID) bool {
	heard := a.Nodes[id].Services
	return heard.Trust == a.State.Roster().Settings().Grants && heard.List == a.State.GrantsOf(id).Digest()
}

// visitRevokingGrants visits each node's grants that have a unit, and an authority with revoked
// certificates. end is when the last of those expires.
func (a *assessment) visitRevokingGrants(visit func(n *state.Node, i *grants.Item, end time.Time)) {
	ends := a.findRevokedEnds()
	if len(ends) == 0 {
		return
	}

	for id, n := range a.State.Nodes {
		for _, i := range a.State.GrantsOf(id).Items {
			if end, revoked := ends[i.Authority()]; revoked && i.Unit() != "" {
				visit(n, i, end)
			}
		}
	}
}

// visitStaleServices finds the services that may accept revoked certificates, because a revocation
// restarts nothing or because their reload has failed.
func (a *assessment) visitStaleServices(visit func(exposure)) {
	a.visitRevokingGrants(func(n *state.Node, i *grants.Item, end time.Time) {
		known := a.areServicesKnown(n.UUID)
		mayBeStale := (i.Restart != "" && !known) || slices.Contains(a.Nodes[n.UUID].Services.Stale, i.Name)
		if mayBeStale {
			visit(a.describeStale(n, i, end, known))
		}
	})
}

// listUnsettledServices returns the nodes to ask about their services. It may repeat a node.
func (a *assessment) listUnsettledServices() (ids []cluster.NodeID) {
	a.visitRevokingGrants(func(n *state.Node, i *grants.Item, _ time.Time) {
		heard := a.Nodes[n.UUID].Services
		if !a.areServicesKnown(n.UUID) || heard.Reloading || slices.Contains(heard.Stale, i.Name) {
			ids = append(ids, n.UUID)
		}
	})

	for _, r := range a.listReplacedSecrets() {
		for _, id := range r.Nodes {
			if a.isOnline(id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// findRevokedEnds returns when the last revoked certificate ends, for each authority that has one
// that has not expired.
func (a *assessment) findRevokedEnds() map[string]time.Time {
	ends := map[string]time.Time{}
	if a.State.Grants == nil {
		return ends
	}
	for _, authority := range a.State.Grants.Authorities {
		if len(authority.Revoked) == 0 {
			continue
		}
		last := slices.MaxFunc(authority.Revoked, func(x, y state.Revoked) int { return x.Until.Compare(y.Until) })
		if !a.hasPassed(last.Until) {
			ends[authority.Name] = last.Until
		}
	}
	return ends
}

func (a *assessment) describeStale(n *state.Node, i *grants.Item, end time.Time, known bool) exposure {
	authority := a.State.Grants.Authority(i.Authority())
	f := exposure{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Authority, Name: authority.Name},
			node:   n.UUID,
			reason: remaining.StaleCRL,
			class:  remaining.Certificate,
		},
		name:       n.Name,
		severity:   remaining.Listed,
		credential: remaining.Certificate,
		until:      end,
		revocation: revocation{number: int64(authority.Number)},
		detail:     i.Restart + " has run since before the last revocation, which restarts nothing",
		remedies: []finding.Remedy{
			finding.GiveAdvice("make sure that the unit runs on its other nodes"),
			finding.RunOnNode(n.Name, "systemctl try-restart "+safetext.QuoteWord(i.Restart)).
				WithCondition("then, " + restarts.RestartCondition),
			adviseDismissal("if the program reads the list by itself, or reads none, as Kubernetes does"),
		},
	}

	switch {
	case i.Reload != "":
		f.detail = "the reload of " + i.Reload + " has failed, so it may lack the last revocation"
		f.remedies = []finding.Remedy{
			restarts.AdviseLog(n.Name, i.Reload),
			finding.GiveAdvice("correct them; noded repeats the reload within five minutes"),
			adviseDismissal("if the program reads the list by itself, or reads none"),
		}
	case !known:
		f.detail = "the node has not confirmed that " +
			i.Restart + " has loaded the newest list of revoked certificates"
	}
	return f
}
