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

// Services holds what a node has reported about the certificate revocation lists and secrets that its
// services have loaded. The zero value means that the node has not reported. The information serves as
// confirmation only while the digests Trust and List match the current state.
type Services struct {
	Trust     cluster.Digest              // digest of the CA certificates and revocation lists that the node has applied
	List      cluster.Digest              // digest of the list of grants that the master asked about
	Follows   bool                        // whether the node has applied that list of grants
	Stale     []string                    // grants whose unit may run with an outdated revocation list
	Reloading bool                        // true while the outcome of a unit's reload is unknown
	Secrets   map[string]restarts.Loading // whether each unit has loaded its secrets; see restarts.JudgeSecrets
}

// NewServices summarizes r, a node's report about its grants. list holds the grants that the node is
// supposed to have.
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

// areServicesKnown reports whether the last report about the services on node id refers to the current
// grants and revocation lists.
func (a *assessment) areServicesKnown(id cluster.NodeID) bool {
	heard := a.Nodes[id].Services
	return heard.Trust == a.State.Roster().Settings().Grants && heard.List == a.State.GrantsOf(id).Digest()
}

// visitRevokingGrants calls the given function for each node's grants that are affected by revoked
// certificates. A grant is affected if it has a systemd unit, and its CA has at least one revoked but
// unexpired certificate. The function also receives the time at which the last of these certificates
// expires.
func (a *assessment) visitRevokingGrants(visit func(n *state.Node, i *grants.Item, end time.Time)) {
	ends := a.findRevokedExpiries()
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

// visitStaleServices calls visit for each service that may still accept revoked certificates because it
// has not loaded the newest revocation list. Either the service needs a restart, which a revocation
// does not trigger, or its reload has failed.
func (a *assessment) visitStaleServices(visit func(exposure)) {
	a.visitRevokingGrants(func(n *state.Node, i *grants.Item, end time.Time) {
		known := a.areServicesKnown(n.UUID)
		mayBeStale := (i.Restart != "" && !known) || slices.Contains(a.Nodes[n.UUID].Services.Stale, i.Name)
		if mayBeStale {
			visit(a.describeStale(n, i, end, known))
		}
	})
}

// listNodesWithPendingServices returns the nodes that the master must query because their services are not yet
// known to have loaded the current revocation lists or secrets. The result may contain duplicates.
func (a *assessment) listNodesWithPendingServices() (ids []cluster.NodeID) {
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

// findRevokedExpiries maps the name of each service CA to the time at which its last revoked certificate
// expires. It omits CAs that have no revoked, unexpired certificate.
func (a *assessment) findRevokedExpiries() map[string]time.Time {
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
