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

// Services is what a node has said about the revocation lists that its services have loaded. The
// zero value means that it has said nothing. Stale counts only while both digests match the state.
type Services struct {
	Trust cluster.Digest // that its files follow
	List  cluster.Digest // of the grants about which the master asked
	Stale []string       // grants whose unit runs with an earlier list
}

// NewServices returns what the master keeps of a node's report about its grants.
func NewServices(list *grants.List, r *rpc.GrantsReport) Services {
	s := Services{Trust: r.Trust, List: list.Digest()}
	for _, i := range restarts.ListStale(list, r) {
		s.Stale = append(s.Stale, i.Name)
	}
	return s
}

// visitStaleServices finds the services that may accept revoked certificates because a revocation
// restarts nothing.
func (a *assessment) visitStaleServices(visit func(exposure)) {
	ends := a.findRevokedEnds()
	if len(ends) == 0 {
		return
	}
	for id, n := range a.State.Nodes {
		list := a.State.GrantsOf(id)
		heard := a.Nodes[id].Services
		for _, i := range list.Items {
			end, revoked := ends[i.Authority()]
			needsRestart := revoked && i.Restart != ""
			if !needsRestart {
				continue
			}
			known := heard.Trust == a.State.Roster().Settings().Grants && heard.List == list.Digest()
			mayBeStale := !known || slices.Contains(heard.Stale, i.Name)
			if mayBeStale {
				visit(a.describeStale(n, i, end, known))
			}
		}
	}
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

	if !known {
		f.detail = "the node has not confirmed that " +
			i.Restart + " has loaded the newest list of revoked certificates"
	}
	return f
}
